#include "tests/core/plans/random_plan.hpp"

#include "core/plan_validation/gate_rules.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "tests/core/plans/flagged_plans.hpp"

namespace hive::test {
namespace {

using condition = planned_step::condition;
using source = planned_items::source;
using work = planned_step::work;

constexpr std::uint32_t combined_items = 4;
constexpr std::int64_t short_ms = 3'000;

std::uint32_t small_number(random_source& random, std::uint32_t most) {
  return static_cast<std::uint32_t>(random.below(most + 1));
}

planned_items make_items(random_source& random, const planned_step& step, const std::vector<planned_step>& before) {
  planned_items items;
  items.from = static_cast<source>(random.below(5));
  if (items.from == source::printed) {
    const bool has_printer = !step.needs.empty() && before[step.needs.back()].does == work::task;
    if (has_printer) items.printed_by = step.needs.back();
    if (!has_printer) items.from = source::list;
  }
  items.count = items.from == source::combinations ? combined_items : small_number(random, 6);
  if (items.from == source::range && items.count == 0) items.count = 1;
  if (random.is_one_in(3)) items.max_parallel = 1 + small_number(random, 2);
  if (random.is_one_in(4)) {
    items.max_failures = small_number(random, 3);
  } else if (random.is_one_in(4)) {
    items.max_failures_percent = 10 * small_number(random, 10);
  }
  items.asks_for_workers = random.is_one_in(3);
  items.has_broken_item = random.is_one_in(6);
  return items;
}

condition make_condition(random_source& random, const planned_step& step, const std::vector<planned_step>& before) {
  if (!random.is_one_in(3)) return condition::none;
  if (random.is_one_in(8)) return condition::broken;
  const auto made = static_cast<condition>(1 + random.below(7));
  if (made == condition::broken) return condition::holds;
  if (made < condition::need_completed) return made;
  if (step.needs.empty()) return condition::holds;
  return before[step.needs.front()].is_array() ? made : condition::need_completed;
}

planned_step make_step(random_source& random, const std::vector<planned_step>& before, std::size_t first_finally) {
  planned_step step;
  step.is_finally = before.size() >= first_finally;
  for (std::size_t need = step.is_finally ? first_finally : 0; need < before.size(); ++need) {
    if (random.is_one_in(3)) step.needs.push_back(need);
  }
  if (random.is_one_in(2)) step.trigger = static_cast<v1::StepTrigger>(random.below(v1::STEP_TRIGGER_ALWAYS + 1));
  step.asks = make_condition(random, step, before);
  step.allows_failure = random.is_one_in(5);
  step.fails_plan = step.is_finally && random.is_one_in(3);
  if (random.is_one_in(6)) {
    step.does = random.is_one_in(3) ? work::wait : random.is_one_in(3) ? work::approval : work::none;
    step.on_limit = static_cast<v1::OnLimit>(random.below(v1::OnLimit_ARRAYSIZE));
    if (step.does != work::none || step.is_finally || !random.is_one_in(4)) return step;
    step.does = work::plan_end;
    step.ends_plan = random.is_one_in(2) ? v1::PLAN_END_COMPLETED : v1::PLAN_END_FAILED;
    return step;
  }
  step.attempts_max = 1 + small_number(random, 1);
  step.retries_only_ones = random.is_one_in(6);
  if (random.is_one_in(4)) {
    const bool may_end_plan = random.is_one_in(3) && !step.is_finally;
    const auto actions = may_end_plan ? v1::ExitRule::Action_ARRAYSIZE : v1::ExitRule::ACTION_COMPLETE_PLAN;
    step.on_exit = static_cast<v1::ExitRule::Action>(random.below(static_cast<std::uint64_t>(actions)));
  }
  if (random.is_one_in(5)) {
    step.last_round = small_number(random, 3);
    step.rounds_max = 1 + small_number(random, 3);
    step.on_limit = static_cast<v1::OnLimit>(random.below(v1::OnLimit_ARRAYSIZE));
  }
  if (random.is_one_in(2)) return step;
  step.does = work::items;
  step.items = make_items(random, step, before);
  return step;
}

void let_items_wait(random_source& random, planned_step& step) {
  step.items.does = random.is_one_in(3) ? planned_items::work::wait : planned_items::work::approval;
  step.on_limit = static_cast<v1::OnLimit>(random.below(v1::OnLimit_ARRAYSIZE));
  step.items.asks_for_workers = step.items.has_broken_item = false;
  step.on_exit = v1::ExitRule::ACTION_UNSPECIFIED;
  step.attempts_max = 1;
  step.rounds_max = 0;
}

/// [1,2,...]
std::string numbers_to(std::uint32_t last) {
  std::string list = "[";
  for (std::uint32_t i = 1; i <= last; ++i) list += (i == 1 ? "" : ",") + std::to_string(i);
  return list + "]";
}

void write(const planned_items& from, v1::PlanStepSpec& to) {
  v1::FanOut& items = *to.mutable_task()->mutable_fan_out();
  switch (from.from) {
    case source::range:
      items.set_range_first(1);
      items.set_range_last(from.count);
      break;
    case source::list:
      items.set_items(numbers_to(from.count));
      break;
    case source::combinations:
      for (const char* const name : {"x", "y"}) {
        items.add_axes()->set_name(name);
        items.mutable_axes()->rbegin()->set_values("[1,2]");
      }
      items.set_exclude(R"([{"x":1,"y":2}])");
      items.set_include(R"([{"x":3}])");
      break;
    case source::parameter:
      items.set_items("\"${{ params.numbers.filter(n, n <= " + std::to_string(from.count) + ") }}\"");
      break;
    case source::printed:
      items.set_items("\"${{ steps." + random_plan::name(from.printed_by) + ".json }}\"");
      break;
  }
  items.set_max_parallel(from.max_parallel);
  if (from.max_failures) items.set_max_failures(*from.max_failures);
  if (from.max_failures_percent) items.set_max_failures_percent(*from.max_failures_percent);
  if (from.may_even_fail) to.set_failure_condition("item_index % 2 == 0");
  if (from.asks_for_workers) {
    to.set_has_templates(true);
    to.mutable_task()->add_required_capabilities("${{ null }}");
  }
  if (!from.has_broken_item) return;
  to.set_has_templates(true);
  to.mutable_task()->set_payload(R"({"x": "${{ 1 / (item_index - 1) }}"})");
}

std::string write(condition asks, const std::string& need) {
  switch (asks) {
    case condition::none:
      return {};
    case condition::holds:
      return "1 + 1 == 2";
    case condition::fails:
      return "1 + 1 == 3";
    case condition::broken:
      return "1 / 0 == 1";
    case condition::need_completed:
      return "steps." + need + ".state == 'completed'";
    case condition::need_lost_items:
      return "size(steps." + need + ".failed_items) > 0";
    case condition::need_ran_all:
      return "steps." + need + ".results.all(one, one != null)";
    case condition::need_has_two:
      return "steps." + need + ".count >= 2";
  }
  return {};
}

void write_wait(const planned_step& from, v1::PlanStepSpec& to) {
  if (from.does == work::wait || from.items.does == planned_items::work::wait)
    from.waits_for_cron ? to.mutable_wait()->set_until_cron("* * * * *") : to.mutable_wait()->set_duration_ms(short_ms);
  if (from.does != work::approval && from.items.does != planned_items::work::approval) return;
  to.mutable_wait()->set_is_approval(true);
  to.mutable_wait()->set_timeout_ms(2 * short_ms);
  to.mutable_wait()->set_on_timeout(from.on_limit);
  to.mutable_wait()->set_allows_early_answer(from.takes_early_answer);
}

void write(const planned_step& from, v1::PlanStepSpec& to) {
  for (const std::size_t one : from.needs) to.add_needs(random_plan::name(one));
  to.set_trigger(from.trigger);
  to.set_condition(write(from.asks, from.needs.empty() ? "" : random_plan::name(from.needs.front())));
  if (from.is_computed && !from.is_array()) {
    to.set_failure_condition(write(from.allows_failure ? condition::holds : condition::fails, ""));
  } else {
    to.set_allow_failure(from.allows_failure);
  }
  to.set_is_finally(from.is_finally);
  to.set_fails_plan(from.fails_plan);
  to.set_ends_plan(from.ends_plan);
  write_wait(from, to);
  if (from.is_array()) write(from.items, to);
  if (to.has_wait() || (from.does != work::task && !from.is_array())) return;
  to.mutable_task()->set_type("process");
  to.mutable_task()->mutable_retry()->set_max_attempts(from.attempts_max);
  if (from.retries_only_ones) to.set_retry_condition("exit_code == 1");
  if (from.on_exit != v1::ExitRule::ACTION_UNSPECIFIED) {
    v1::ExitRule& rule = *to.add_on_exit();
    rule.set_exit_code(ruled_exit_code);
    rule.set_action(from.on_exit);
  }
  if (from.rounds_max != 0) {
    to.mutable_repeat()->set_until("round >= " + std::to_string(from.last_round));
    to.mutable_repeat()->set_every_ms(short_ms);
    to.mutable_repeat()->set_max_rounds(from.rounds_max);
    to.mutable_repeat()->set_on_max(from.on_limit);
  }
  if (from.has_no_retry_time) to.set_retry_time_ms(1);
  if (!from.is_computed) return;
  to.mutable_placement()->set_priority(from.is_array() ? "${{ item_index % 3 }}" : "${{ 1 }}");
  to.mutable_placement()->set_queue("${{ null }}");
}

}  // namespace

void avoid_refused_triggers(v1::PlanDocument& document) {
  for (v1::PlanStepSpec& step : *document.mutable_steps()) {
    if (step.trigger() == v1::STEP_TRIGGER_FAILED && step.needs().empty()) step.clear_trigger();
    // It finds the first step behind an open gate, and the earlier steps have been changed.
    const auto gate = core::find_open_gate(
        static_cast<std::size_t>(document.steps_size()),
        [&](std::size_t i) -> const v1::PlanStepSpec& { return document.steps(static_cast<int>(i)); });
    if (gate && gate->starts_with("step " + step.name() + ":")) step.set_trigger(v1::STEP_TRIGGER_COMPLETED);
  }
  for (;;) {
    const auto checked = core::validate_plan(v1::PlanDocument{document}, {});
    if (checked || checked.failure().message.find("would also run if") == std::string::npos) return;
    const int join = std::stoi(checked.failure().field.substr(std::string_view{"steps["}.size()));
    if (document.steps(join).trigger() != v1::STEP_TRIGGER_UNSPECIFIED) return;
    document.mutable_steps(join)->set_trigger(v1::STEP_TRIGGER_COMPLETED);
  }
}

random_plan::random_plan(random_source& random)
    : policy(random.is_one_in(2) ? v1::FAILURE_POLICY_CONTINUE : v1::FAILURE_POLICY_FAIL_FAST) {
  const std::size_t count = 1 + random.below(12);
  const std::size_t last = random.is_one_in(4) ? count + 1 + random.below(3) : count;
  while (steps.size() < last) steps.push_back(make_step(random, steps, count));
  if (random.is_one_in(4)) max_parallel = 1 + small_number(random, 2);
  if (random.is_one_in(8)) deadline_ms = short_ms * (1 + small_number(random, 4));
  if (!random.is_one_in(8)) return;
  for (std::size_t i = 0; i < count; ++i) {
    if (random.is_one_in(3)) targets.push_back(i);
  }
}

void random_plan::add_computed_rules(random_source& random) {
  for (planned_step& step : steps) {
    step.is_computed = random.is_one_in(3);
    step.has_no_retry_time = random.is_one_in(5);
    step.waits_for_cron = random.is_one_in(3);
    step.takes_early_answer = step.does == work::approval && random.is_one_in(2);
    if (!step.is_array()) continue;
    step.items.may_even_fail = !step.allows_failure && random.is_one_in(3);
    if (random.is_one_in(4)) let_items_wait(random, step);
  }
}

void random_plan::settle_triggers(random_source& random) {
  for (planned_step& step : steps) {
    if (random.is_one_in(8)) step.trigger = v1::STEP_TRIGGER_ALL_COMPLETED;
  }
  v1::PlanDocument written = document();
  avoid_refused_triggers(written);
  for (std::size_t i = 0; i < steps.size(); ++i) steps[i].trigger = written.steps(static_cast<int>(i)).trigger();
}

v1::PlanDocument random_plan::document() const {
  v1::PlanDocument made;
  set_plan_flags(made);
  made.set_name("p");
  made.set_failure_policy(policy);
  made.set_max_parallel(max_parallel);
  made.set_deadline_ms(deadline_ms);
  for (const std::size_t one : targets) made.add_targets(name(one));
  v1::PlanParameter& numbers = *made.add_parameters();
  numbers.set_name("numbers");
  numbers.set_default_value("[1,2,3,4,5,6]");
  for (std::size_t i = 0; i < steps.size(); ++i) {
    v1::PlanStepSpec& step = *made.add_steps();
    step.set_name(name(i));
    write(steps[i], step);
    if (step.task().type() == "process" && step.task().payload().empty())
      step.mutable_task()->set_payload(R"({"argv": ["true"]})");
  }
  return made;
}

}  // namespace hive::test
