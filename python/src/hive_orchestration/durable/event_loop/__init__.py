"""The driver for async functions, and its dealings with asyncio's tasks and futures."""
