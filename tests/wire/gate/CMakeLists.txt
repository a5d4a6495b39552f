hive_test(gate_tests PRECOMPILED actor_tests
          SOURCES access_rules_test.cpp access_token_test.cpp acceptor_test.cpp authority_test.cpp basp_format_test.cpp frame_check_test.cpp
                  frame_fuzz_test.cpp frame_reply_test.cpp frame_timer_test.cpp gate_fixture.cpp identity_test.cpp peer_table_test.cpp plain_test.cpp raw_peer.cpp
                  relay_test.cpp tls_stream_test.cpp tunnel_test.cpp
          LINKS hive::gate hive::messages hive::client OpenSSL::SSL TIMEOUT 300)
