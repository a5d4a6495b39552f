hive_test(peer_connections_tests PRECOMPILED actor_tests SOURCES fake_peer.cpp ../../../client/tcp_relay.cpp ../../../wire/gate/gate_fixture.cpp peer_connections_test.cpp
          LINKS hive::peer_connections hive::gate OpenSSL::SSL TIMEOUT 60)
