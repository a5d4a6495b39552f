#include "base/markers.hpp"

#include <string>
#include <vector>

#include <catch2/catch.hpp>

using namespace hive;

namespace {

struct listed_markers {
  std::vector<std::string> texts;
  bool has_lookalikes = false;
};

listed_markers markers_of(const std::string& written, const std::string& filled, const char* content_type = "") {
  v1::TaskAssignment assignment;
  assignment.mutable_spec()->set_payload(filled);
  assignment.mutable_spec()->set_content_type(content_type);
  list_markers(written, assignment);
  listed_markers found{{}, assignment.has_marker_lookalikes()};
  for (const auto offset : assignment.marker_offsets()) found.texts.emplace_back(read_marker(filled, offset)->text);
  return found;
}

}  // namespace

TEST_CASE("markers are found at any depth, with their keys in any order") {
  const std::vector<std::string> markers{R"({"hive_item": true})", R"({ "path": ["a", -1], "hive_result_of": "x" })",
                                         R"({"hive_values_of":"y"})"};
  const std::string payload = "[" + markers[0] + R"(, {"a": {"b": )" + markers[1] + "}}, " + markers[2] + "]";
  CHECK(markers_of(payload, payload).texts == markers);
  CHECK_FALSE(markers_of(payload, payload).has_lookalikes);
  CHECK(markers_of(markers[0], markers[0]).texts.size() == 1);
  CHECK(markers_of(payload, payload, "text/plain").texts.empty());
}

TEST_CASE("an object that no builder writes is not a marker") {
  const std::string payload =
      GENERATE(R"({"hive_result_of": "x", "more": 1})", R"({"hive_result_of": 1})", R"({"hive_item": false})",
               R"({"hive_item": true, "path": [0]})", R"({"hive_result_of": "x", "path": "a"})",
               R"({"hive_result_of": "x", "path": [1.5]})", R"({"hive_result_of": "x", "hive_values_of": "x"})",
               R"({"hive_other": "x"})", R"("{\"hive_item\": true}")", R"([{"hive_item": true}, oops])");
  CHECK(markers_of(payload, payload).texts.empty());
}

TEST_CASE("what a template inserts is data, and the markers around it still count") {
  const std::string written = R"({"gone": "${{ null }}", "a": "${{ x }}", "b": [{"hive_result_of": "own"}, "${{ y }}"],
                                  "c": {"gone": "${{ null }}"}, "d": {"hive_item": true}})";
  const std::string filled = R"({"a": {"b": [{"hive_item":true}]}, "b": [{"hive_result_of": "own"},
                                 {"hive_result_of":"own"}], "c": {}, "d": {"hive_item": true}})";
  const listed_markers found = markers_of(written, filled);
  CHECK(found.texts == std::vector<std::string>{R"({"hive_result_of": "own"})", R"({"hive_item": true})"});
  CHECK(found.has_lookalikes);
  CHECK(markers_of(R"("${{ x }}")", R"({"hive_item":true})").texts.empty());
}

TEST_CASE("a payload with which a function has restarted has no markers") {
  const listed_markers found = markers_of(R"({"a": 1})", R"({"b": {"hive_item": true}})");
  CHECK(found.texts.empty());
  CHECK(found.has_lookalikes);
}
