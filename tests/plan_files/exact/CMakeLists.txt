hive_test(exact_plan_tests SOURCES argo_order_test.cpp array_items_test.cpp odd_names_test.cpp spellings_test.cpp
  LINKS hive::plan_files hive::core nlohmann_json::nlohmann_json)
