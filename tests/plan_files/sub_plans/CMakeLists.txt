file(GLOB sub_plan_test_sources CONFIGURE_DEPENDS *.cpp)
hive_test(sub_plan_tests SOURCES ${sub_plan_test_sources} LINKS hive::plan_files hive::core)
