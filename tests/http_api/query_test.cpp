#include "http_api/requests/query.hpp"

#include <catch2/catch.hpp>

#include "hive/v1/api.pb.h"

using namespace hive;
using namespace hive::gateway;

namespace {

template <class Message>
Message read(const char* query) {
  const auto fields = parse_query(query);
  REQUIRE(fields.has_value());
  Message message;
  const auto done = set_fields(*fields, message);
  INFO(query << ": " << (done ? "" : to_string(done.failure())));
  REQUIRE(done.has_value());
  return message;
}

}  // namespace

TEST_CASE("a query is read as browsers and curl write it") {
  CHECK(*parse_query("a=1&b=x+y%26z&&c&d=%C3%A4") ==
        query_fields{{"a", "1"}, {"b", "x y&z"}, {"c", ""}, {"d", "\xC3\xA4"}});
  CHECK(*decode_url("a+b%2Fc", false) == "a+b/c");
  for (const char* text : {"%", "a=%4", "%zz=1", "a=%g0"}) {
    INFO(text);
    CHECK_FALSE(parse_query(text).has_value());
  }
  std::string many;
  for (int i = 0; i < 1'001; ++i) many += "a=1&";
  CHECK_FALSE(parse_query(many).has_value());
}

TEST_CASE("lists come repeated or with commas, by one name or the other") {
  const auto request =
      read<v1::ListTasksRequest>("state=queued,running&states=failed&label=a=b=c&limit=7&newest_first=true");
  CHECK(request.states_size() == 3);
  CHECK(request.labels(0).key() == "a");
  CHECK(request.labels(0).value() == "b=c");
  CHECK(request.limit() == 7);
  CHECK(request.newest_first());
  CHECK(read<v1::ListTasksRequest>("state=pending").states_size() == 3);
  CHECK(read<v1::ListTasksRequest>("created_after=1h").created_after_unix_ms() == -3'600'000);
}

TEST_CASE("fields of a part are named as if they were the message's own") {
  const auto request = read<v1::ReadEventsRequest>("name=task.*&task_id=task-00000000000g4&limit=3");
  CHECK(request.filter().names(0) == "task.*");
  CHECK(request.filter().task_ids(0) == 516);
  CHECK(request.limit() == 3);
}

TEST_CASE("what a query cannot mean is refused with its field") {
  const std::pair<const char*, const char*> rows[] = {
      {"stat=queued", "stat"},        {"state=x", "states[0]"},
      {"limit=many", "limit"},        {"limit=-1", "limit"},
      {"limit=99999999999", "limit"}, {"label=a", "label"},
      {"label==b", "label"},          {"newest_first=maybe", "newest_first"},
      {"plan_id=7x", "plan_id"}};
  for (const auto& [query, field] : rows) {
    INFO(query);
    v1::ListTasksRequest request;
    const auto done = set_fields(*parse_query(query), request);
    REQUIRE_FALSE(done.has_value());
    CHECK(done.failure().code == errc::invalid_argument);
    CHECK(done.failure().field == field);
  }
}
