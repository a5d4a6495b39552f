hive_test(outgoing_tests SOURCES address_rules_test.cpp http_poster_test.cpp sender_test.cpp slow_name_test.cpp trust_test.cpp
          LINKS hive::outgoing hive::file_store hive::http ${CMAKE_DL_LIBS})
