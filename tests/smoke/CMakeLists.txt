# The C++ part of scripts/test: each layer once, in one program that builds quickly. It borrows test files from the
# layers' own programs. Add only tests that pass at any speed of the machine.
hive_test(smoke_tests PRECOMPILED actor_tests
          SOURCES failover_test.cpp scenarios_test.cpp ../core/scenarios/scenario.cpp ../persistence/store_test.cpp
                  ../replication/scenarios/driver_scenario.cpp ../actors/events/event_bus_test.cpp
                  ../actors/workers/worker_registry_test.cpp
          LINKS hive::actors hive_simulation hive_test_node LMDB::LMDB)
