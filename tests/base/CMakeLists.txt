file(GLOB test_files CONFIGURE_DEPENDS *_test.cpp)
hive_test(base_tests SOURCES ${test_files} LINKS hive::base)
