#include "actors/front/brief_requests.hpp"

#include <catch2/catch.hpp>
#include <string>

namespace hive {

TEST_CASE("a request with a large payload, an array or a plan is not handled on the thread that has read it") {
  v1::CreateTasksRequest create;
  v1::ReportTasksRequest reports;
  v1::TaskSpec& spec = *create.add_specs();
  v1::JournalRecord::Call& call = *reports.add_reports()->mutable_record()->mutable_call();
  CHECK(is_brief_request(create));
  CHECK(is_brief_request(reports));
  SECTION("a large payload") {
    spec.set_payload(std::string(100'000, ' '));
    *call.mutable_task() = spec;
  }
  SECTION("a large payload in the start of a message") {
    spec.set_payload(std::string(100'000, ' '));
    *reports.add_reports()->mutable_record()->mutable_deliver()->mutable_start() = spec;
  }
  SECTION("an array, and a plan") {
    spec.mutable_fan_out();
    call.mutable_plan();
  }
  CHECK_FALSE(is_brief_request(create));
  CHECK_FALSE(is_brief_request(reports));
}

}  // namespace hive
