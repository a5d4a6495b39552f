# The simulated cluster, shared by the tests of this folder.
hive_test_library(hive_simulation PRECOMPILED rules LINKS hive::replication
                  SOURCES simulated_cluster.cpp simulated_faults.cpp simulated_clients.cpp simulated_node.cpp register_history.cpp chaos.cpp)

file(GLOB test_files CONFIGURE_DEPENDS *_test.cpp scenarios/*.cpp)
# The long timeout is for HIVE_SIMULATION_SEEDS=1000000.
hive_test(replication_tests PRECOMPILED property_tests SOURCES ${test_files}
          LINKS hive_simulation hive::persistence Raft::raft LMDB::LMDB TIMEOUT 7200)
target_compile_definitions(replication_tests PRIVATE HIVE_SCENARIOS="${CMAKE_CURRENT_SOURCE_DIR}/scenarios")
if(HIVE_SANITIZE)
  target_compile_definitions(replication_tests PRIVATE HIVE_SIMULATION_SEEDS_DEFAULT=1250)
elseif(HIVE_QUICK)
  target_compile_definitions(replication_tests PRIVATE HIVE_SIMULATION_SEEDS_DEFAULT=12500)
endif()
