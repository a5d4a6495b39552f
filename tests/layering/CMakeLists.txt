find_package(Python3 REQUIRED COMPONENTS Interpreter)
# The checks of scripts/check must be able to fail: a folder with one violation of each kind.
hive_script_test(NAME "layering: a violation of each kind is found"
                 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check_includes_test.py
                         ${PROJECT_SOURCE_DIR}/scripts/dev/checks/check-includes)
hive_script_test(NAME "layering: a message without an explanation, and one of another form, are found"
                 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check_log_messages_test.py
                         ${PROJECT_SOURCE_DIR}/scripts/dev/checks/check-log-messages)
hive_script_test(NAME "generated docs: the CLI, HTTP routes and events pages are current"
                 COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/scripts/dev/api/generate-reference $<TARGET_FILE_DIR:hived>)
