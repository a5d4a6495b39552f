# hive::migration: all that hive knows of older rules (docs/internals/migration.md).
file(GLOB migration_sources CONFIGURE_DEPENDS *.cpp)
hive_library(migration PRECOMPILED rules SOURCES ${migration_sources} LINKS hive::core hive::persistence hive::replication)
