# hive::core: the orchestration rules. No CAF, LMDB, clock, thread or logger.
file(GLOB core_sources CONFIGURE_DEPENDS */*.cpp)
list(FILTER core_sources EXCLUDE REGEX "/core/(expr|cron)/[^/]+$")
hive_library(core PRECOMPILED rules SOURCES ${core_sources} LINKS hive::base hive::expr hive::cron)
