hive_test(gateway_tests PRECOMPILED actor_tests
          SOURCES ../client/fake_node.cpp ../client/tcp_relay.cpp documents_test.cpp json_pool_test.cpp query_test.cpp
                  remote_worker_test.cpp request_rate_test.cpp routes_test.cpp
          LINKS hive::gateway hive::messages hive::actors)
target_compile_definitions(gateway_tests PRIVATE HIVE_SOURCE_FOLDER="${PROJECT_SOURCE_DIR}")
