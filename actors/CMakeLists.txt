# hive::actors: the services of a node.
file(GLOB actor_sources CONFIGURE_DEPENDS */*.cpp)
hive_batch(context entries timers)
hive_batch(events front node)
hive_batch(files plans senders)
hive_batch(tasks workers writer)
hive_library(actors PRECOMPILED actors SOURCES ${actor_sources}
  LINKS hive::messages hive::operations hive::core hive::cron hive::persistence hive::replication hive::migration hive::metrics hive::config hive::gate
  PRIVATE_LINKS hive::plan_files)
