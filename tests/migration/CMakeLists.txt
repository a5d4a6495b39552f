file(GLOB test_files CONFIGURE_DEPENDS *_test.cpp)
hive_test(migration_tests PRECOMPILED tests SOURCES ${test_files} LINKS hive::migration)
