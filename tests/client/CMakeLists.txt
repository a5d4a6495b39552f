hive_test(client_tests PRECOMPILED actor_tests SOURCES fake_node.cpp tcp_relay.cpp basp_workarounds_test.cpp call_identity_test.cpp client_test.cpp cluster_test.cpp endpoint_search_test.cpp requester_test.cpp
                           releases_test.cpp subscription_test.cpp task_fields_test.cpp worker_capacity_test.cpp worker_test.cpp
          LINKS hive::client hive::messages hive::actors TIMEOUT 60)
target_compile_definitions(client_tests PRIVATE HIVE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
