# hive::file_store: where a node keeps the pieces of files: a folder, or an S3 bucket through libcurl.
hive_library(file_store SOURCES folder_store.cpp open_store.cpp s3_credentials.cpp s3_http.cpp s3_store.cpp
             LINKS hive::base hive::config PRIVATE_LINKS hive::outgoing hive::persistence CURL::libcurl)
