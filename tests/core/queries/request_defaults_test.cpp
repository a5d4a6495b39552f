#include "core/queries/request_defaults.hpp"

#include <cstdint>
#include <string>
#include <vector>

#include <google/protobuf/text_format.h>
#include <catch2/catch.hpp>

#include "core/queries/task_intake.hpp"

namespace hive::core {
namespace {

/// Both are in protobuf's text format. `expected` is empty if nothing may change.
struct defaults_case {
  std::string asked;
  std::string expected = {};
  std::uint32_t fallback_attempts = 10;
};

template <class Message>
Message request_from(const std::string& text) {
  Message made;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &made));
  return made;
}

template <class Message>
void check_defaults(const std::vector<defaults_case>& cases) {
  for (const defaults_case& one : cases) {
    CAPTURE(one.asked);
    auto request = request_from<Message>(one.asked);
    apply_request_defaults(request, one.fallback_attempts);
    const auto expected = request_from<Message>(one.expected.empty() ? one.asked : one.expected);
    CHECK(request.ShortDebugString() == expected.ShortDebugString());
  }
}

const std::string all_plan_flags =
    " is_strict: true has_guarded_steps: true has_hermetic_cache: true has_guarded_inputs: true ";

}  // namespace

TEST_CASE("a task gets the defaults that its request leaves out") {
  check_defaults<v1::TaskSpec>({
      {"type: 't'", "type: 't' retry { fallback_attempts: 10 }"},
      {"type: 't' retry { max_attempts: 1 }"},
      {"type: 't' retry { fallback_attempts: 2 }"},
      {"type: 't'", {}, 0},
      {"type: 'process'"},

      {"unique { key: 'k' }", "unique { key: 'k' is_type_checked: true }", 0},
      {"unique { key: 'k' is_type_checked: true }", {}, 0},
      {"unique { key: 'k' is_type_checked: false }", "unique { key: 'k' }", 0},
      {"unique { lasting: WAITING }", "unique { lasting: WAITING is_type_checked: true is_serial: true }", 0},
      {"unique { lasting: ALWAYS }", "unique { lasting: ALWAYS is_type_checked: true }", 0},
      {"idempotency_key: 'i'", {}, 0},
      {"idempotency_key: 'i' unique {}", "idempotency_key: 'i' unique { is_type_checked: true } keeps_merged_key: true",
       0},

      {"type: 'process' outputs {}", "type: 'process' outputs {} worker_features: 'background_wait'"},
      {"type: 'process' outputs {} worker_features: 'background_wait'"},
      {"type: 't' outputs {}", {}, 0},
  });
}

TEST_CASE("a task that a signal starts keeps its signals") {
  const auto [asked, expected] = GENERATE(Catch::Generators::table<std::string, std::string>({
      {"", "unique { key: 'sent' keeps_signals: true }"},
      {"unique { key: 'own' lasting: ALWAYS }", "unique { key: 'own' lasting: ALWAYS keeps_signals: true }"},
  }));
  auto start = request_from<v1::TaskSpec>(asked);
  apply_start_defaults(start, "sent");
  CHECK(start.ShortDebugString() == request_from<v1::TaskSpec>(expected).ShortDebugString());
}

TEST_CASE("a plan and its sub-plans get the flags, and their steps the defaults") {
  const std::string& flags = all_plan_flags;
  const std::string asked = "steps { task { type: 't' } } steps { is_finally: true }";
  const std::string filled =
      flags +
      "steps { task { type: 't' retry { fallback_attempts: 10 } } } steps { is_finally: true fails_plan: true }";
  const auto in_place = [](const std::string& inner) { return "steps { sub_plan { document { " + inner + " } } }"; };
  const auto named = [](const std::string& inner) { return "sub_plans { name: 'n' document { " + inner + " } }"; };
  check_defaults<v1::PlanDocument>({
      {"name: 'p'", "name: 'p'" + flags},
      {asked, filled},
      {filled},
      {in_place(in_place(asked)), flags + in_place(flags + in_place(filled))},
      {named(asked), flags + named(filled)},
      {flags + in_place(asked), flags + in_place(filled)},
      {flags + "sub_plans { name: 'without a document' }"},

      {"steps { is_finally: true fails_plan: false }", flags + "steps { is_finally: true }"},
      {flags + "steps { is_finally: true }"},  // as release 1.4.0 says false

      {flags + "steps { task { type: 't' } }", {}, 0},
      {flags + "steps { task { type: 't' retry { max_attempts: 1 } } }"},
      {flags + "steps { task { type: 'process' outputs {} } }"},
      {flags + "steps { task { type: 't' } placement { type: '${{ params.type }}' } }"},
      {flags + "steps { task { type: 't' } sub_plan { name: 'n' } }"},
      {flags + "steps { wait { duration_ms: 1 } }"},
  });
}

TEST_CASE("the defaults do not count for the hash of a task") {
  const auto asked = request_from<v1::TaskSpec>("type: 't' idempotency_key: 'i' unique { key: 'k' lasting: WAITING }");
  v1::TaskSpec with_fallback = asked;
  v1::TaskSpec without = asked;
  const auto hash = prepare_task(with_fallback, {}, nullptr, "spec.");
  REQUIRE(hash);
  CHECK(*hash != 0);
  CHECK(*hash == prepare_task(without, {}, nullptr, "spec.", 0).value());
  CHECK(with_fallback.retry().max_attempts() == fallback_attempts_default);
  CHECK(without.retry().max_attempts() == 3);
  CHECK(with_fallback.unique().is_serial());
}

}  // namespace hive::core
