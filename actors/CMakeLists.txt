# hive::actors: the services of a node.
file(GLOB actor_sources CONFIGURE_DEPENDS */*.cpp)
hive_library(actors PRECOMPILED actors SOURCES ${actor_sources}
  LINKS hive::messages hive::operations hive::core hive::cron hive::persistence hive::replication hive::metrics hive::config hive::gate
  PRIVATE_LINKS hive::plan_files)
