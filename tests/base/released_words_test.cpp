// Codes decide where a message has them, and the words of released nodes where it does not.
#include "base/released_words.hpp"

#include <catch2/catch.hpp>

#include "hive/v1/definition.pb.h"

namespace hive {

TEST_CASE("an unknown request is recognized by its field, or by the words of a released node") {
  CHECK(is_unknown_request({errc::failed_precondition, "reworded", request_type_field}));
  CHECK(is_unknown_request({errc::failed_precondition, "this node takes no hive.v1.CheckRequest", {}}));
  CHECK_FALSE(is_unknown_request({errc::failed_precondition, "this node takes no members", "node_id"}));
  CHECK_FALSE(is_unknown_request({errc::failed_precondition, "the queue is paused", {}}));
  CHECK_FALSE(is_unknown_request({errc::unavailable, "this node takes no part in its cluster", {}}));
}

TEST_CASE("the reason of a cancellation is its field, or else the message of a released node") {
  CHECK(cancel_reason(v1::REASON_RUN_TIMEOUT, "reworded") == v1::REASON_RUN_TIMEOUT);
  CHECK(cancel_reason(v1::REASON_UNSPECIFIED, "REASON_TOTAL_TIMEOUT") == v1::REASON_TOTAL_TIMEOUT);
  CHECK(cancel_reason(v1::REASON_UNSPECIFIED, "unknown") == v1::REASON_UNSPECIFIED);
}

TEST_CASE("a warning's code decides, whatever its words") {
  v1::DefinePlanResponse response;
  response.add_warning_codes()->set_kind(v1::WarningCode::KIND_RESOURCES);
  response.add_warning_codes()->set_kind(v1::WarningCode::KIND_DOCUMENT);
  CHECK(warning_code_of(response, 0, "reworded").kind() == v1::WarningCode::KIND_RESOURCES);
  CHECK(warning_code_of(response, 1, "step no known worker offers it: x").kind() == v1::WarningCode::KIND_DOCUMENT);
}

TEST_CASE("the warnings of a released node get their codes from their words") {
  const auto code_of = [](std::string_view text) { return warning_code_of(v1::DefinePlanResponse{}, 0, text); };
  CHECK(code_of("step big: no known worker offers cpus=5").kind() == v1::WarningCode::KIND_RESOURCES);
  CHECK(code_of("step load: it also runs if check is skipped").kind() == v1::WarningCode::KIND_DOCUMENT);
  CHECK(code_of("overlap is skip").kind() == v1::WarningCode::KIND_UNSPECIFIED);
  const auto broken = code_of("schedule every night cannot start this version, and skips its runs until you update it");
  CHECK(broken.kind() == v1::WarningCode::KIND_SCHEDULE_BROKEN);
  CHECK(broken.schedule() == "every night");
}

}  // namespace hive
