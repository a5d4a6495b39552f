# hive::peer_connections: the connections that a node makes to the other nodes of its cluster.
hive_library(peer_connections PRECOMPILED actors SOURCES peer_connection.cpp peer_connections.cpp LINKS hive::actors hive::client hive::config hive::gate)
