# hive::http: an HTTP/1.1 server for many connections, with Boost.Beast. Of hive it knows certificates only.
hive_library(http SOURCES exchange.cpp problem.cpp server.cpp stream_buffer.cpp LINKS hive::base
             PRIVATE_LINKS hive::gate Boost::headers nlohmann_json::nlohmann_json Threads::Threads)
target_compile_options(hive_http PRIVATE -Wno-deprecated-declarations)  # Beast uses std::aligned_storage
