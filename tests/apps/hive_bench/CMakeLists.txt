# scenarios_test.cpp runs each scenario with real processes.
hive_test(hive_bench_tests SOURCES latency_histogram_test.cpp options_test.cpp report_test.cpp plan_documents_test.cpp scenarios_test.cpp
          free_ports_test.cpp steady_report_test.cpp task_runs_test.cpp
          LINKS hive::bench_parts hive_test_node nlohmann_json::nlohmann_json LABELS integration)
add_dependencies(hive_bench_tests hive-bench)
