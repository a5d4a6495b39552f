"""Finds the third-party code in what hive ships, and writes its licenses and bills of materials."""
