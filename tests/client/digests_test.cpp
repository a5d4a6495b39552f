#include "client/durable/digests.hpp"

#include <catch2/catch.hpp>

#include <set>
#include <string>

namespace hive::durable {
namespace {

v1::JournalRecord::Call child_with(const std::string& payload) {
  v1::JournalRecord::Call call;
  call.mutable_task()->set_payload(payload);
  return call;
}

std::string payload_fingerprint(const std::string& payload) { return fingerprint_of(child_with(payload)); }

TEST_CASE("digests keep the values that journals have stored") {
  CHECK(digest_of({}, 0) == "9d0fd452285f3c9b43f1186cd0d32cd6");
  CHECK(digest_of({}, 1) == "0b0fa0b2280a09639e2059e56c8fa932");
  CHECK(digest_of(payload_fingerprint(R"({"to": "ada", "cents": [1250, null]})"), 0) ==
        "228ec762af1598973ef20ad2708e0d38");
  CHECK(digest_of(payload_fingerprint("no JSON"), 0) == "a8773c5e1d4266a7feabc671575eed5d");
  CHECK(digest_of(payload_fingerprint("[\"" + std::string(300, 'x') + "\"]"), 0) == "f1612f02d7bd4b83a60d1dc2c98872ed");
}

TEST_CASE("white space, escapes and the order of keys do not change a fingerprint") {
  CHECK(payload_fingerprint(R"({"a":1,"b":{"c":"/","d":[]}})") ==
        payload_fingerprint(R"( { "b": {"d": [ ], "\u0063": "\/"}, "a": 1 } )"));
  CHECK(payload_fingerprint("") == payload_fingerprint("null"));
}

TEST_CASE("payloads with different values have different fingerprints") {
  std::set<std::string> seen;
  const std::string deep = std::string(200, '[') + std::string(200, ']');
  for (const char* payload : {"1",
                              "\"1\"",
                              "[1]",
                              "[[1]]",
                              "[1,2]",
                              "[2,1]",
                              "[12]",
                              "[[1],2]",
                              "[[1,2]]",
                              "[]",
                              "{}",
                              R"({"a":1,"b":2})",
                              R"({"a":2,"b":1})",
                              R"(["a",1])",
                              R"({"a":1})",
                              "null",
                              "\xff",
                              "[1",
                              "12345678901234567890",
                              "12345678901234567891",
                              deep.c_str()})
    CHECK(seen.insert(payload_fingerprint(payload)).second);
}

TEST_CASE("a fingerprint covers items, the payloads of steps and a definition's arguments, but no options") {
  auto call = child_with("1");
  call.set_is_detached(true);
  call.mutable_task()->set_priority(5);
  CHECK(fingerprint_of(call) == payload_fingerprint("1"));

  std::set<std::string> seen{fingerprint_of(call)};
  const auto is_new = [&] { return seen.insert(fingerprint_of(call)).second; };
  v1::FanOut& array = *call.mutable_task()->mutable_fan_out();
  array.set_items("[1]");
  CHECK(is_new());
  array.set_max_parallel(2);
  CHECK_FALSE(is_new());
  array.set_range_first(0);
  CHECK(is_new());
  array.set_range_last(9);
  CHECK(is_new());
  array.add_axes()->set_values("[1]");
  CHECK(is_new());

  call.mutable_plan()->add_steps()->mutable_task()->set_payload("2");
  CHECK(is_new());
  call.mutable_plan()->mutable_steps(0)->mutable_task()->set_payload("3");
  CHECK(is_new());
  call.set_definition("greet");
  call.set_arguments(R"({"who":"ada"})");
  CHECK(is_new());
  call.set_definition("greet@2");
  CHECK_FALSE(is_new());
}

}  // namespace
}  // namespace hive::durable
