#include "core/tables/content_hash.hpp"

#include <catch2/catch.hpp>

#include "core/validation/spec_rules.hpp"

using namespace hive;
using namespace hive::core;

namespace {

std::uint64_t hash_of(v1::TaskSpec spec, const core_limits& limits = {}) {
  const v1::RetryPolicy asked = spec.retry();
  REQUIRE(normalize_spec(spec, limits, "spec."));
  return content_hash_of(spec, asked);
}

v1::TaskSpec some_spec() {
  v1::TaskSpec spec;
  spec.set_type("t");
  spec.set_payload("[1]");
  for (const auto* key : {"a", "b"}) {
    auto& label = *spec.add_labels();
    label.set_key(key);
    label.set_value("1");
    spec.add_required_capabilities(key);
  }
  return spec;
}

}  // namespace

TEST_CASE("what makes no difference to a task makes none to the hash of its content") {
  const auto hash = hash_of(some_spec());
  CHECK(hash != 0);
  auto other = some_spec();
  other.set_idempotency_key("another");
  other.mutable_labels()->SwapElements(0, 1);
  other.mutable_required_capabilities()->SwapElements(0, 1);
  other.set_content_type("application/json");
  other.set_type_module("billing");
  CHECK(hash_of(other) == hash);
  // Defaults are settings of the node, which may change.
  core_limits limits;
  limits.retry_attempts = 7;
  limits.backoff_initial_ms = 5;
  CHECK(hash_of(some_spec(), limits) == hash);
}

TEST_CASE("what makes a difference to a task makes one to the hash of its content") {
  const auto hash = hash_of(some_spec());
  auto other = some_spec();
  SECTION("the payload") { other.set_payload("[2]"); }
  SECTION("the retry policy that was asked for") { other.mutable_retry()->set_max_attempts(7); }
  SECTION("a label") { other.mutable_labels(0)->set_value("2"); }
  SECTION("the start") { other.set_not_before_unix_ms(5); }
  CHECK(hash_of(other) != hash);
}

TEST_CASE("the hash of a plan's content covers its head, its parent and its steps") {
  v1::CreatePlanRequest plan;
  plan.set_idempotency_key("k");
  plan.mutable_document()->set_name("p");
  for (const auto* name : {"a", "b"}) {
    auto& step = *plan.mutable_document()->add_steps();
    step.set_name(name);
    step.mutable_task()->set_type("t");
  }
  const auto hash = content_hash_of(plan);
  SECTION("not its key") {
    plan.set_idempotency_key("other");
    CHECK(content_hash_of(plan) == hash);
    return;
  }
  SECTION("its name") { plan.mutable_document()->set_name("q"); }
  SECTION("its deadline") { plan.mutable_document()->set_deadline_ms(1); }
  SECTION("its policy") { plan.mutable_document()->set_failure_policy(v1::FAILURE_POLICY_CONTINUE); }
  SECTION("the parent's title") { plan.mutable_parent_spec()->set_title("t"); }
  SECTION("another parent") { plan.set_parent_task_id(7); }
  SECTION("a need") { plan.mutable_document()->mutable_steps(1)->add_needs("a"); }
  SECTION("a payload") { plan.mutable_document()->mutable_steps(0)->mutable_task()->set_payload("1"); }
  SECTION("a step more") { plan.mutable_document()->add_steps()->set_name("c"); }
  CHECK(content_hash_of(plan) != hash);
}

TEST_CASE("the modules and hints of a plan's tasks make no difference to the hash of its content") {
  v1::CreatePlanRequest plan;
  v1::PlanDocument& document = *plan.mutable_document();
  const std::vector<v1::TaskSpec*> specs{
      plan.mutable_parent_spec(), document.add_steps()->mutable_task(),
      document.add_steps()->mutable_sub_plan()->mutable_document()->add_steps()->mutable_task(),
      document.add_sub_plans()->mutable_document()->add_steps()->mutable_task()};
  const auto hash = content_hash_of(plan);
  for (v1::TaskSpec* const spec : specs) {
    spec->mutable_retry()->set_fallback_attempts(10);
    spec->add_context_labels()->set_key("request");
    CHECK(content_hash_of(plan) == hash);
    spec->set_type_module("billing");
    CHECK(content_hash_of(plan) == hash);
  }
}

// Hashes are stored: what was created before an upgrade must be known again after it.
TEST_CASE("the hash of a content is the same in every version") { CHECK(hash_of(some_spec()) == 0x4766419e53aedc3d); }
