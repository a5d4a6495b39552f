# hive::replication: consensus over libraft, without I/O, clock, thread or actor (docs/internals/replication.md).
file(GLOB replication_sources CONFIGURE_DEPENDS */*.cpp)
hive_batch(driver log members raft)
hive_library(replication PRECOMPILED rules SOURCES ${replication_sources} LINKS hive::base hive::core PRIVATE_LINKS Raft::raft)
