hive_test(executor_tests
  SOURCES bounded_output_test.cpp lingering_processes_test.cpp process_outcome_test.cpp process_payload_test.cpp
          process_runner_test.cpp run_folder_test.cpp secrets_test.cpp workplace_test.cpp
  LINKS hive::executor nlohmann_json::nlohmann_json)
