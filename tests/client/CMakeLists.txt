hive_test_library(hive_test_fake_node PRECOMPILED actors SOURCES fake_node.cpp tcp_relay.cpp
                  LINKS hive::client hive::messages hive::actors)

hive_test(client_tests PRECOMPILED actor_tests SOURCES basp_workarounds_test.cpp call_identity_test.cpp client_test.cpp cluster_test.cpp digests_test.cpp endpoint_search_test.cpp marker_resolver_test.cpp requester_test.cpp
                           releases_test.cpp replayer_test.cpp slow_reports_test.cpp subscription_test.cpp task_fields_test.cpp worker_capacity_test.cpp worker_test.cpp
          LINKS hive_test_fake_node hive::free_ports TIMEOUT 60)
