# hive::core: the orchestration rules. No CAF, LMDB, clock, thread or logger.
file(GLOB core_sources CONFIGURE_DEPENDS */*.cpp)
list(FILTER core_sources EXCLUDE REGEX "/core/(expr|cron)/[^/]+$")
# Objects of their own, so that a test can link a program with another highest rules level or a smaller bound.
set_source_files_properties(state/rules_level.cpp records/family_bound.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
hive_batch(admission events scope webhooks)
hive_batch(arrays families journal schedules tables tasks time views)
hive_batch(attempts calls children durable records requests state tokens)
hive_batch(bulk definitions files machine plan_documents recovery rerun steps sub_plans)
hive_batch(checker explain)
hive_batch(listing queries validation)
hive_batch(plan_validation plans workers)
hive_library(core PRECOMPILED rules SOURCES ${core_sources} LINKS hive::base hive::expr hive::cron)
