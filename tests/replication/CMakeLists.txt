# The simulated cluster, shared by the tests of this folder.
add_library(hive_simulation STATIC simulated_cluster.cpp simulated_faults.cpp simulated_clients.cpp simulated_node.cpp register_history.cpp chaos.cpp)
target_link_libraries(hive_simulation PUBLIC hive::replication)
hive_warnings(hive_simulation)
hive_precompiled(hive_simulation rules)

hive_test(replication_tests PRECOMPILED property_tests SOURCES configuration_test.cpp peer_codec_test.cpp log_store_test.cpp register_history_test.cpp
          driver_test.cpp stall_test.cpp state_check_test.cpp suspicion_test.cpp member_memory_test.cpp membership_test.cpp snapshot_test.cpp workarounds_test.cpp
          LINKS hive_simulation hive::persistence Raft::raft LMDB::LMDB)
hive_test(driver_scenarios PRECOMPILED property_tests SOURCES scenarios/driver_scenario.cpp scenarios/driver_scenario_test.cpp
          LINKS hive_simulation)
target_compile_definitions(driver_scenarios PRIVATE HIVE_SCENARIOS="${CMAKE_CURRENT_SOURCE_DIR}/scenarios")
hive_test(replication_simulation PRECOMPILED property_tests SOURCES simulation_test.cpp crash_points_test.cpp LINKS hive_simulation TIMEOUT 7200)
if(HIVE_SANITIZE)
  target_compile_definitions(replication_simulation PRIVATE HIVE_SIMULATION_SEEDS_DEFAULT=1000)
endif()
