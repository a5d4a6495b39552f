# These tests start the real programs.
if(NOT TARGET hive_client OR NOT TARGET hivectl OR NOT TARGET hive-worker)
  return()
endif()
# Real processes: hived, hive-worker, hivectl and a test worker, on free ports and temporary folders.
if(NOT TARGET hivectl OR NOT TARGET hived OR NOT TARGET hive-worker)
  return()
endif()

add_executable(hive_test_worker support/test_worker.cpp)
target_link_libraries(hive_test_worker PRIVATE hive::client)
set_target_properties(hive_test_worker PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
hive_warnings(hive_test_worker)
hive_precompiled(hive_test_worker programs)

# Preloaded by tests that move a program's wall clock.
add_library(hive_test_clock SHARED support/clock_shift.cpp)
target_link_libraries(hive_test_clock PRIVATE ${CMAKE_DL_LIBS})
target_compile_options(hive_test_clock PRIVATE -fno-sanitize=all)
set_target_properties(hive_test_clock PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
hive_warnings(hive_test_clock)

# Preloaded by tests that need faults inside of hived.
add_library(hive_test_fault_points SHARED support/fault_points.cpp)
target_link_libraries(hive_test_fault_points PRIVATE CAF::io ${CMAKE_DL_LIBS})
target_compile_options(hive_test_fault_points PRIVATE -fno-sanitize=all)
set_target_properties(hive_test_fault_points PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
hive_warnings(hive_test_fault_points)

add_library(hive_test_node STATIC support/process.cpp support/node_fixture.cpp support/last_will.cpp support/small_disk.cpp ../client/tcp_relay.cpp)
target_link_libraries(hive_test_node PUBLIC hive_test_power hive::client Catch2::Catch2 nlohmann_json::nlohmann_json)
target_compile_definitions(
  hive_test_node
  PUBLIC HIVE_BINARY_FOLDER="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
         HIVE_TEST_WORKER="${CMAKE_BINARY_DIR}/tests/hive_test_worker"
         HIVE_TEST_CLOCK="$<TARGET_FILE:hive_test_clock>"
         HIVE_SOURCE_FOLDER="${PROJECT_SOURCE_DIR}"
         HIVE_WORKFLOW_FOLDER="${PROJECT_SOURCE_DIR}/../shared/data/wfinstances")
add_dependencies(hive_test_node hived hivectl hive-worker hive_test_worker hive_test_clock)
hive_warnings(hive_test_node)
hive_precompiled(hive_test_node base)

hive_test(hivectl_integration SOURCES programs/hivectl_test.cpp programs/hivectl_options_test.cpp programs/hivectl_words_test.cpp programs/views_test.cpp LINKS hive_test_node TIMEOUT 900 LABELS integration)
foreach(name IN ITEMS
        plans/arrays plans/fan_out plans/inputs plans/plan_choices plans/plan_language plans/plan_scale plans/plan_steps
        plans/results plans/workflows programs/bad_commands programs/bad_input programs/debug_log programs/shutdown
        work/clock work/durability work/holds work/limit_changes work/limits work/operations work/process_worker
        work/queues work/same_key work/task_sets work/timeouts work/worker_loss)
  get_filename_component(test ${name} NAME)
  hive_test(${test}_integration SOURCES ${name}_test.cpp LINKS hive_test_node TIMEOUT 900 LABELS integration)
endforeach()

hive_test(conversion_integration SOURCES programs/conversion_test.cpp LINKS hive_test_node LMDB::LMDB LABELS integration)
hive_test(webhooks_integration SOURCES work/webhooks_test.cpp LINKS hive_test_node hive::http TIMEOUT 300 LABELS integration)
hive_test(backup_integration SOURCES work/backup_test.cpp LINKS hive_test_node hive::core hive::persistence TIMEOUT 300
          LABELS integration)

# Programs that are no actors. The documents show what they do with curl.
hive_test(http_integration SOURCES http/http_test.cpp http/http_bad_input_test.cpp http/http_limits_test.cpp http/http_workers_test.cpp http/http_streams_test.cpp LINKS hive_test_node hive::free_ports TIMEOUT 300 LABELS integration)

# A node without TLS, and who tries it.
hive_test(plain_integration SOURCES http/plain_test.cpp ../wire/gate/raw_peer.cpp LINKS hive_test_node hive::gate OpenSSL::SSL TIMEOUT 300
          LABELS integration)

# A node with TLS.
add_library(hive_test_tls STATIC support/tls_fixture.cpp ../wire/gate/raw_peer.cpp)
target_link_libraries(hive_test_tls PUBLIC hive_test_node hive::gate PRIVATE OpenSSL::SSL)
hive_warnings(hive_test_tls)
hive_precompiled(hive_test_tls base)
hive_test(tls_integration SOURCES http/tls_test.cpp LINKS hive_test_tls TIMEOUT 900 LABELS integration)
if(TARGET hive-bench)
  hive_test(options_integration SOURCES programs/options_test.cpp programs/option_names_test.cpp LINKS hive_test_node TIMEOUT 600 LABELS integration)
  add_dependencies(options_integration hive-bench)
endif()
if(TARGET greeter)
  hive_test(sdk_integration SOURCES programs/sdk_test.cpp LINKS hive_test_tls TIMEOUT 300 LABELS integration)
  add_dependencies(sdk_integration greeter)
endif()
hive_test(stalled_integration SOURCES http/stalled_test.cpp LINKS hive_test_tls TIMEOUT 300 LABELS slow)

# Clusters: killed, stopped, cut off. Network namespaces and small disks need root; without it those tests skip.
add_library(hive_test_cluster STATIC cluster/cluster_fixture.cpp cluster/cluster_load.cpp cluster/history.cpp support/network_spaces.cpp)
target_link_libraries(hive_test_cluster PUBLIC hive_test_tls PRIVATE hive::free_ports)
hive_warnings(hive_test_cluster)
hive_precompiled(hive_test_cluster base)
# The next version of hived, as far as others can tell.
add_executable(hive_test_next_hived ${PROJECT_SOURCE_DIR}/apps/hived/hived.cpp support/next_rules.cpp)
target_link_libraries(hive_test_next_hived PRIVATE hive::command_line hive::hived_parts)
target_compile_definitions(hive_test_next_hived PRIVATE HIVE_VERSION="${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}.99")
set_target_properties(hive_test_next_hived PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
hive_warnings(hive_test_next_hived)
hive_test(upgrade_integration SOURCES cluster/upgrade_test.cpp LINKS hive_test_cluster TIMEOUT 300 LABELS integration)
target_compile_definitions(upgrade_integration PRIVATE HIVE_NEXT_HIVED="$<TARGET_FILE:hive_test_next_hived>"
                           HIVE_NEXT_VERSION="${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}.99")
add_dependencies(upgrade_integration hive_test_next_hived)
hive_test(standstill_integration SOURCES faults/standstill_test.cpp faults/disk_failure_test.cpp faults/leader_test.cpp faults/slow_read_test.cpp LINKS hive_test_cluster TIMEOUT 300 LABELS integration)
target_compile_definitions(standstill_integration PRIVATE HIVE_TEST_FAULT_POINTS="$<TARGET_FILE:hive_test_fault_points>")
add_dependencies(standstill_integration hive_test_fault_points)
hive_test(kept_bytes_integration SOURCES cluster/kept_bytes_test.cpp LINKS hive_test_cluster TIMEOUT 300 LABELS integration)
hive_test(wrong_state_integration SOURCES cluster/wrong_state_test.cpp LINKS hive_test_cluster hive::persistence hive::replication TIMEOUT 300 LABELS integration)
# From another machine: a network namespace.
hive_test(https_integration SOURCES http/https_test.cpp LINKS hive_test_cluster TIMEOUT 300 LABELS integration)
hive_test(monitoring_integration SOURCES programs/monitoring_test.cpp LINKS hive_test_cluster hive::free_ports TIMEOUT 300 LABELS integration)
hive_test(schedules_integration SOURCES work/schedules_test.cpp programs/schedule_commands_test.cpp LINKS hive_test_cluster TIMEOUT 300 LABELS integration)
hive_test(history_tests SOURCES cluster/history_test.cpp LINKS hive_test_cluster)
hive_test(cluster_integration SOURCES cluster/cluster_test.cpp cluster/cluster_clock_test.cpp cluster/health_test.cpp cluster/lost_disk_test.cpp cluster/members_power_cut_test.cpp cluster/partition_test.cpp cluster/plan_rules_test.cpp cluster/recovery_advice_test.cpp LINKS hive_test_cluster TIMEOUT 300 LABELS integration)
hive_test(token_integration SOURCES http/token_test.cpp LINKS hive_test_cluster TIMEOUT 300 LABELS integration)
# Takes the longest, so that it begins first and the others run beside it.
hive_test(chaos_integration SOURCES cluster/chaos_test.cpp cluster/chaos.cpp cluster/limit_load.cpp LINKS hive_test_cluster TIMEOUT 900 LABELS integration COST 1000)
