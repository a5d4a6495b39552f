# hive::gate: TLS, users and checks between the network and BASP. No CAF in here.
file(GLOB gate_sources CONFIGURE_DEPENDS */*.cpp)
hive_library(gate SOURCES ${gate_sources}
  LINKS hive::base hive::config
  PRIVATE_LINKS OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
