#include "tests/core/plans/plan_life.hpp"

#include <algorithm>
#include <utility>

#include "base/message_parts.hpp"
#include "base/spec_edits.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/rules_level.hpp"

namespace hive::test {
namespace {

/// Small steps, so that sweeps and releases go over several ticks. Whatever becomes of workers is no step's fault.
core::core_limits small_limits(random_source& random) {
  core::core_limits limits;
  limits.release_steps_max = 1 + static_cast<std::uint32_t>(random.below(4));
  limits.sweep_steps_max = 1 + static_cast<std::uint32_t>(random.below(4));
  limits.poison_workers_lost = 0;
  limits.returns_max = 0;
  return limits;
}

/// "s3[1]" and "s3" are of step 3.
std::size_t step_of(const std::string& task) { return std::stoul(task.substr(1)); }

std::uint32_t item_of(const std::string& task) {
  const auto bracket = task.find('[');
  return bracket == std::string::npos ? 0 : static_cast<std::uint32_t>(std::stoul(task.substr(bracket + 1)));
}

v1::PlanEnd plan_end_of(v1::ExitRule::Action action) {
  if (action == v1::ExitRule::ACTION_COMPLETE_PLAN) return v1::PLAN_END_COMPLETED;
  return action == v1::ExitRule::ACTION_FAIL_PLAN ? v1::PLAN_END_FAILED : v1::PLAN_END_UNSPECIFIED;
}

}  // namespace

plan_life::plan_life(random_source& random, const random_plan& plan, bool is_disturbed, std::uint32_t level)
    : random_(random), plan_(plan), is_disturbed_(is_disturbed), on_(small_limits(random), level) {
  on_.is_checking = random.is_one_in(4);
  story_.steps.resize(plan.steps.size());
  begun_ms_ = on_.now;
  on_.create(plan.document());
}

const plan_story& plan_life::run() {
  note_events();
  for (int round = 0; on_.plan_state() < v1::PLAN_STATE_COMPLETED; ++round) {
    REQUIRE(round < 5'000);
    act();
    note_events();
  }
  on_.tick_all();
  on_.expect_consistent();
  note_end();
  return story_;
}

void plan_life::retry(plan_story before) {
  story_ = std::move(before);
  unwanted_.clear();
  begun_ms_ = on_.now;
  REQUIRE(is_ok(on_.retry().status()));
}

void plan_life::act() {
  if (random_.is_one_in(3)) {
    on_.tick();
  } else {
    on_.tick_all();
  }
  note_events();
  const v1::PlanStatus plan = on_.plan_status();
  CHECK((!is_overdue() || plan.is_finishing() || plan.state() >= v1::PLAN_STATE_CANCELING));
  if (is_disturbed_) disturb();
  if (random_.is_one_in(8)) answer();
  if (!random_.is_one_in(4)) lease();
  if (held_.empty()) {
    on_.now += 2'000;  // for what waits for its time
    return;
  }
  std::swap(held_[random_.below(held_.size())], held_.back());
  const std::string task = held_.back();
  held_.pop_back();
  if (is_disturbed_ && random_.is_one_in(10)) {
    give_back(task);
  } else {
    report(task);
  }
}

void plan_life::disturb() {
  if (random_.is_one_in(15)) on_.pause();
  if (on_.plan_state() == v1::PLAN_STATE_PAUSED && random_.is_one_in(4)) on_.resume();
  if (random_.is_one_in(25)) lose_worker();
  if (random_.is_one_in(25)) restart();
  if (random_.is_one_in(100)) cancel(v1::ControlPlan::ACTION_CANCEL);
  if (random_.is_one_in(200)) cancel(v1::ControlPlan::ACTION_CANCEL_ALL);
  if (random_.is_one_in(60)) cancel_one();
}

void plan_life::lease() {
  const bool is_paused = on_.plan_state() == v1::PLAN_STATE_PAUSED;
  const auto tasks = on_.lease(1 + static_cast<std::uint32_t>(random_.below(4)));
  note_events();
  CHECK((!is_paused || tasks.empty()));
  held_.insert(held_.end(), tasks.begin(), tasks.end());
  CHECK((plan_.max_parallel == 0 || held_.size() <= plan_.max_parallel));
  for (std::size_t i = 0; i < plan_.steps.size(); ++i) {
    const std::uint32_t most = plan_.steps[i].items.max_parallel;
    const auto held = std::count_if(held_.begin(), held_.end(), [i](const auto& task) { return step_of(task) == i; });
    CHECK((most == 0 || held <= most));
  }
}

void plan_life::report(const std::string& task) {
  const planned_step& step = plan_.steps[step_of(task)];
  const std::uint32_t printed = static_cast<std::uint32_t>(random_.below(6));
  const int code = random_.is_one_in(5) ? ruled_exit_code : random_.is_one_in(4) ? 1 : 0;
  const bool is_canceled = is_asked_to_stop(task);
  v1::TaskReport said = on_.report(task);
  if (is_canceled && random_.is_one_in(2)) {
    said.mutable_canceled();
    story_of(task).was_canceled = true;
  } else {
    std::string numbers;
    for (std::uint32_t i = 1; i <= printed; ++i) numbers += (i == 1 ? "" : ",") + std::to_string(i);
    const std::string left = R"({"exit_code":)" + std::to_string(code) + R"(,"stdout":"[)" + numbers + R"(]\n"})";
    code == 0 ? said.mutable_completed()->set_result(left) : said.mutable_failed()->set_result(left);
    if (code != 0) said.mutable_failed()->set_is_retryable(true);
    story_.steps[step_of(task)].printed = printed;
    if (!is_canceled || code == 0) story_of(task).exit_codes.push_back(code);
    if (is_canceled) story_of(task).was_canceled = true;
    if (!is_canceled && code == ruled_exit_code) end_plan(step_of(task), plan_end_of(step.on_exit));
  }
  on_.say(said);
}

/// Whoever asks for an approval gets yes or no.
void plan_life::answer() {
  note_events();
  for (std::size_t i = 0; i < plan_.steps.size(); ++i) {
    const std::string name = random_plan::name(i);
    const bool is_early = plan_.steps[i].takes_early_answer && on_.state(name) == v1::TASK_STATE_BLOCKED;
    const bool is_asking = on_.status(name).reason() == v1::REASON_WAITS_FOR_APPROVAL;
    if ((is_early || is_asking) && story_.steps[i].tasks.empty()) return answer(name);
    if (plan_.steps[i].items.does != planned_items::work::approval) continue;
    for (const auto& [index, story] : story_.steps[i].tasks) {
      const std::string item = name + "[" + std::to_string(index) + "]";
      if (story.has_started && on_.status(item).reason() == v1::REASON_WAITS_FOR_APPROVAL) return answer(item);
    }
  }
}

void plan_life::answer(const std::string& task) {
  const bool is_yes = random_.is_one_in(2);
  v1::Command command;
  command.mutable_update_task_status()->set_task_id(on_.ids.at(task));
  command.mutable_update_task_status()->set_state(is_yes ? v1::TASK_STATE_COMPLETED : v1::TASK_STATE_FAILED);
  on_.applied(std::move(command));
  story_of(task).exit_codes.push_back(is_yes ? 0 : 1);
  note_events();  // the answer may have ended the plan
}

/// The first one decides, and `finally` changes nothing.
void plan_life::end_plan(std::size_t step, v1::PlanEnd how) {
  const bool is_decided = story_.ended_early || story_.was_canceled || story_.was_late;
  if (how == v1::PLAN_END_UNSPECIFIED || is_decided || plan_.steps[step].is_finally) return;
  story_.ended_early = how;
  story_.steps[step].has_ended_plan = true;
  note(moment::what::plan_ended, step);
}

void plan_life::cancel(v1::ControlPlan::Action action) {
  note_events();
  const bool is_over = on_.plan_status().is_finishing() || story_.was_late;
  const bool is_late = action == v1::ControlPlan::ACTION_CANCEL && is_over;
  if (!is_ok(on_.control(action).status())) return;
  if (!story_.ended_early && !is_late) story_.was_canceled = true;
  // What the command itself has made happen comes behind it.
  note(action == v1::ControlPlan::ACTION_CANCEL_ALL ? moment::what::canceled_all : moment::what::canceled);
}

/// A step or an item.
void plan_life::cancel_one() {
  auto at = on_.ids.begin();
  std::advance(at, static_cast<std::ptrdiff_t>(random_.below(on_.ids.size())));
  const std::string task = at->first;
  const auto row = on_.tables.inner.get(core::table::task_status, core::key{}.u64(at->second));
  if (row && is_ok(on_.cancel_step(task).status())) unwanted_.insert(task);
}

void plan_life::lose_worker() {
  for (const std::string& task : held_) {
    if (is_asked_to_stop(task)) story_of(task).was_canceled = true;
  }
  held_.clear();
  v1::Command lost;
  lost.mutable_end_worker()->set_worker_id(on_.worker.id());
  lost.mutable_end_worker()->set_is_lost(random_.is_one_in(2));
  on_.applied(std::move(lost));
  v1::Command back;
  back.mutable_register_worker()->mutable_spec()->set_name("w");
  back.mutable_register_worker()->mutable_spec()->set_slots(4096);
  on_.worker = on_.applied(std::move(back)).worker();
}

/// The node knows what is in its tables, and nothing else.
void plan_life::restart() {
  on_.rules.flush(on_.tables);
  on_.rules = core::machine{on_.rules.limits()};
  REQUIRE(on_.rules.load(on_.tables));
}

void plan_life::give_back(const std::string& task) {
  if (is_asked_to_stop(task)) story_of(task).was_canceled = true;
  v1::TaskReport said = on_.report(task);
  said.mutable_returned()->set_is_untouched(random_.is_one_in(2));
  on_.say(said);
}

// ---- what happened --------------------------------------------------------------------------

task_story& plan_life::story_of(const std::string& task) { return story_.steps[step_of(task)].tasks[item_of(task)]; }

/// It was canceled by hand, or its array.
bool plan_life::is_unwanted(const std::string& task) const {
  return unwanted_.contains(task) || unwanted_.contains(random_plan::name(step_of(task)));
}

/// Nobody asks without a reason: too many failures stop what waits, but not what runs.
bool plan_life::is_asked_to_stop(const std::string& task) const {
  if (!on_.status(task).cancel_requested()) return false;
  CHECK((is_unwanted(task) || story_.ended_early || story_.was_canceled || story_.was_late));
  return true;
}

void plan_life::note_events() {
  for (; events_noted_ < on_.events.size(); ++events_noted_) {
    const v1::Event& event = on_.events[events_noted_];
    if (event.has_task() && event.task().plan_id() == on_.plan) note_event(event.task());
    if (event.has_workflow() && event.workflow().name() == "plan.canceling") note_cancel();
  }
}

/// Neither a step nor a user has ended the plan: then its time is over.
void plan_life::note_cancel() {
  if (story_.ended_early || story_.was_canceled || story_.was_late) return;
  CHECK(is_overdue());
  story_.was_late = true;
  note(moment::what::canceled);
}

void plan_life::note_event(const v1::TaskEvent& event) {
  const std::size_t step = event.step_index();
  const std::string name = random_plan::name(step);
  const bool is_step = event.task_id() == on_.ids.at(name);
  const bool is_over = event.state() >= v1::TASK_STATE_COMPLETED;
  const bool is_unwanted_end = is_over && event.reason() == v1::REASON_CANCELED_BY_CLIENT;
  if (event.name() == "task.leased") note(moment::what::started, step);
  if (is_step) {
    const auto is_own_item = [&](const std::string& task) { return task.starts_with(name + "["); };
    const bool is_by_item =
        plan_.steps[step].allows_failure && std::any_of(unwanted_.begin(), unwanted_.end(), is_own_item);
    CHECK((!is_unwanted_end || is_unwanted(name) || is_by_item));
    if (event.name() == "task.leased") story_.steps[step].tasks[0].has_started = true;
    if (!is_over) return;
    note(moment::what::ended, step);
    if (event.state() == v1::TASK_STATE_COMPLETED) end_plan(step, plan_.steps[step].ends_plan);
    return;
  }
  const auto index = static_cast<std::uint32_t>(event.task_id() - on_.status(name).array_id());
  task_story& item = story_.steps[step].tasks[index];
  const planned_items& items = plan_.steps[step].items;
  const bool is_wait = items.does != planned_items::work::task;
  item.has_started = true;
  if (is_wait) on_.ids[name + "[" + std::to_string(index) + "]"] = event.task_id();
  if (is_wait || is_over) note(moment::what::item_begun, step);
  if (!is_over) return;
  item.has_waited_out = is_wait && item.exit_codes.empty() && event.state() != v1::TASK_STATE_CANCELED;
  if (event.reason() == v1::REASON_BAD_EXPRESSION) item.is_broken = true;
  if (is_unwanted_end) item.was_canceled = true;
  CHECK((!is_unwanted_end || is_unwanted(name + "[" + std::to_string(index) + "]")));
  const bool is_lost =
      (event.state() == v1::TASK_STATE_FAILED && !items.may_fail(index)) || event.state() == v1::TASK_STATE_CANCELED;
  if (is_lost) note(moment::what::item_lost, step);
}

void plan_life::note_end() {
  story_.state = on_.plan_state();
  for (std::size_t i = 0; i < story_.steps.size(); ++i) {
    const v1::TaskStatus status = on_.status(random_plan::name(i));
    story_.steps[i].state = status.state();
    story_.steps[i].reason = status.reason();
    if (status.array_id() == 0) continue;
    story_.steps[i].items = core::counts_of(core::read_array(on_.tables.inner, status.array_id()));
  }
}

}  // namespace hive::test
