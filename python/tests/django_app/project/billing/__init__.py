"""An app whose tasks are hive functions in a package."""
