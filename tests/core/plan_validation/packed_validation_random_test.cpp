#include "core/plan_validation/packed_validation.hpp"

#include <catch2/catch.hpp>
#include <cstdint>
#include <set>
#include <string>

#include "tests/core/plans/flagged_plans.hpp"
#include "tests/core/plans/random_plan.hpp"

using namespace hive;
using namespace hive::core;

namespace {

std::string describe_validation(const result<validated_plan>& plan) {
  if (!plan) return to_string(plan.failure());
  std::string text = plan->arguments + std::to_string(plan->edge_count) + plan->documents.SerializeAsString();
  for (const v1::PlannedStep& step : plan->steps) text += step.SerializeAsString();
  return text;
}

v1::PlanDocument any_document(test::random_source& random) {
  test::random_plan plan{random};
  plan.add_computed_rules(random);
  plan.settle_triggers(random);
  return plan.document();
}

/// Two steps with the same document in place, one with a named document, and a document that nothing runs.
void add_any_sub_plans(v1::PlanDocument& document, test::random_source& random) {
  v1::PlanDocument inner = test::new_plan();
  inner.add_steps()->set_name("inner");
  for (const std::string name : {"used", "unused"}) {
    v1::NamedPlan& named = *document.add_sub_plans();
    named.set_name(name);
    *named.mutable_document() = inner;
    named.mutable_document()->set_name(name);
    if (random.is_one_in(8)) named.mutable_document()->clear_steps();
  }
  if (random.is_one_in(8)) inner.mutable_steps(0)->add_needs("missing");
  for (const std::string name : {"first", "second", "third"}) {
    v1::PlanStepSpec& step = *document.add_steps();
    step.set_name(name);
    if (name == "first") step.add_needs("third");
    if (name == "second") step.mutable_sub_plan()->set_name(random.is_one_in(8) ? "use" : "used");
    if (name != "second") *step.mutable_sub_plan()->mutable_document() = inner;
  }
}

/// A change that one of the checks may refuse.
void change_any_step(v1::PlanDocument& document, test::random_source& random) {
  const auto any_step = [&]() -> v1::PlanStepSpec& {
    return *document.mutable_steps(static_cast<int>(random.below(static_cast<std::uint64_t>(document.steps_size()))));
  };
  const std::string other = any_step().name();
  v1::PlanStepSpec& step = any_step();
  const std::uint64_t choice = random.below(10);
  if (choice == 0) step.set_name(other);
  if (choice == 1) step.add_needs(other);
  if (choice == 2) step.add_needs("missing");
  if (choice == 3) step.set_condition("steps." + other + ".state == 'completed'");
  if (choice == 4) step.mutable_task()->set_idempotency_key("key");
  if (choice == 5) document.add_targets(other + (random.is_one_in(2) ? "x" : ""));
  if (choice == 6) document.set_arguments(R"({"missing": 1})");
  if (choice == 7) step.set_trigger(v1::STEP_TRIGGER_FAILED);
  if (choice == 8) {
    v1::PlanStepSpec& script = *document.add_steps();
    script.set_name("script" + std::to_string(document.steps_size()));
    script.mutable_task()->set_type("process");
    script.mutable_task()->set_payload(R"({"script": "echo a | cat"})");
  }
  if (choice != 9) return;
  // The error names the label by its place after sorting.
  for (const std::string key : {"z", "a"}) {
    v1::Label& label = *step.mutable_task()->add_labels();
    label.set_key(key);
    label.set_value(key == "z" ? "${{ params.missing }}" : "plain");
  }
}

}  // namespace

TEST_CASE("a packed plan gets the same steps, documents and errors as its document") {
  int accepted = 0;
  int with_sub_plans = 0;
  std::set<std::string> refused_fields;
  for (std::uint64_t seed = 1; seed <= 1'000; ++seed) {
    CAPTURE(seed);
    test::random_source random{seed};
    v1::PlanDocument document = any_document(random);
    if (random.is_one_in(3)) add_any_sub_plans(document, random);
    for (std::uint64_t left = random.below(3); left > 0; --left) change_any_step(document, random);
    packed_plan packed{document};
    const v1::PlanDocument head = packed.head();
    const auto expected = validate_plan(std::move(document), {});
    const auto found = validate_packed_plan(head, std::move(packed), {});
    REQUIRE(describe_validation(found) == describe_validation(expected));
    if (expected) {
      ++accepted;
      with_sub_plans += expected->documents.plans().empty() ? 0 : 1;
    } else {
      refused_fields.insert(expected.failure().field);
    }
  }
  CHECK(accepted >= 200);
  CHECK(with_sub_plans >= 30);
  CHECK(refused_fields.size() >= 30);
}
