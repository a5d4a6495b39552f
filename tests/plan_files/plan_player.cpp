#include "tests/plan_files/plan_player.hpp"

#include <algorithm>
#include <sstream>

#include <nlohmann/json.hpp>

#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/views/array_views.hpp"
#include "plan_files/argo.hpp"
#include "plan_files/plan_files.hpp"

namespace hive::test {
namespace {

using core::views::name_of;

constexpr int rounds_max = 10'000;

std::string trimmed(const std::string& text) {
  const auto first = text.find_first_not_of(' ');
  return first == std::string::npos ? "" : text.substr(first, text.find_last_not_of(' ') - first + 1);
}

std::string first_word(std::string& text) {
  const auto end = std::min(text.find(' '), text.size());
  std::string word = text.substr(0, end);
  text = trimmed(text.substr(end));
  return word;
}

/// If expressions have a word in it.
std::string describe_place(const v1::PlanStep& step, const v1::TaskSpec& spec) {
  if (!step.has_placement()) return {};
  return " type=" + spec.type() + " queue=" + spec.queue() + " priority=" + std::to_string(spec.priority()) +
         " fairness=" + spec.fairness().key() + "*" + std::to_string(spec.fairness().weight());
}

}  // namespace

std::string plan_player::play(const std::string& document, const std::vector<std::string>& script) {
  const bool is_argo = document.find("kind: Workflow") != std::string::npos;
  const auto read =
      is_argo ? plan_files::read_argo(document, "argo.yaml", {}) : plan_files::read_plan(document, "plan.yaml");
  if (!read) return "> refused: " + read.failure().message + "\n";
  read_script(script);
  v1::PlanDocument whole = read->document();
  if (attempts_.contains("the worker has")) on_.register_worker(attempts_["the worker has"]);
  for (const std::string& target : attempts_["target"]) whole.add_targets(target);
  for (auto& step : *whole.mutable_steps()) {
    steps_.push_back(step.name());
    v1::RetryPolicy& retry = *step.mutable_task()->mutable_retry();
    if (retry.max_attempts() == 0) retry.set_max_attempts(1);
  }
  if (const auto checked = core::validate_plan(v1::PlanDocument{whole}, {}); !checked) {
    return "> refused by the node: " + checked.failure().field + ": " + checked.failure().message + "\n";
  }
  on_.create(std::move(whole));
  for (int round = 0; go_on(); ++round) REQUIRE(round < rounds_max);
  return describe();
}

void plan_player::read_script(const std::vector<std::string>& script) {
  for (const std::string& line : script) {
    const auto colon = line.find(": ");
    REQUIRE(colon != std::string::npos);
    const std::string head = line.substr(0, colon);
    const std::string rest = line.substr(colon + 2);
    if (head.starts_with("when ") || head.starts_with("at ")) {
      cues_.push_back({head.substr(head.find(' ') + 1), rest});
      continue;
    }
    constexpr std::string_view between = " | ";
    for (std::size_t at = 0; at <= rest.size();) {
      const std::size_t end = std::min(rest.find(between, at), rest.size());
      attempts_[head].push_back(rest.substr(at, end - at));
      at = end + between.size();
    }
  }
}

/// False when nothing is left to happen.
bool plan_player::go_on() {
  on_.tick_all();
  take_leases();
  if (end_one()) return true;
  if (on_.plan_state() >= v1::PLAN_STATE_COMPLETED) return cue_command("the end");
  const std::int64_t due = on_.rules.next_due_unix_ms(on_.tables);
  const bool is_soon = due >= 0 && due < on_.now + 24 * 3600 * 1000;
  if (cue_command("idle")) return true;
  if (is_soon) on_.now = std::max(on_.now, due);
  return is_soon;
}

void plan_player::take_leases() {
  for (const std::string& step : on_.lease()) {
    if (std::find(steps_.begin(), steps_.end(), step) == steps_.end() &&
        std::find(items_.begin(), items_.end(), step) == items_.end()) {
      items_.push_back(step);
    }
    running_.insert(step);
    order_.push_back(step);
    on_.start(step);
    cue_command(step + " runs");
  }
}

bool plan_player::end_one() {
  std::vector<std::string> all{steps_};
  all.insert(all.end(), items_.begin(), items_.end());
  for (const std::string& step : all) {
    if (!running_.contains(step)) continue;
    const auto now_is = on_.status(step);
    if (now_is.state() != v1::TASK_STATE_RUNNING) {  // its timeout was over
      running_.erase(step);
      return true;
    }
    const auto& attempts = script_of(step);
    const bool stays =
        !attempts.empty() && attempts[std::min<std::size_t>(now_is.attempt(), attempts.size()) - 1] == "stays";
    if (!now_is.cancel_requested() && stays) continue;
    running_.erase(step);
    on_.now += 10;
    stays ? on_.confirm_cancel(step) : end_attempt(step);
    cue_command(step + " ends");
    return true;
  }
  return false;
}

/// Items do what is said of their step, unless something is said of them.
const std::vector<std::string>& plan_player::script_of(const std::string& step) {
  const bool is_item = !attempts_.contains(step) && step.ends_with(']');
  return attempts_[is_item ? step.substr(0, step.rfind('[')) : step];
}

void plan_player::end_attempt(const std::string& step) {
  const auto& attempts = script_of(step);
  std::string does = attempts.empty()
                         ? "prints " + step
                         : attempts[std::min<std::size_t>(on_.status(step).attempt(), attempts.size()) - 1];
  const std::string verb = first_word(does);
  const int code = verb == "exits" ? std::stoi(first_word(does)) : 0;
  const nlohmann::json result{{"exit_code", code}, {"stdout", does + "\n"}};
  auto said = on_.report(step);
  if (code == 0) {
    said.mutable_completed()->set_result(result.dump());
  } else {
    said.mutable_failed()->set_message("exit code " + std::to_string(code));
    said.mutable_failed()->set_is_retryable(true);
    said.mutable_failed()->set_result(result.dump());
  }
  on_.say(said);
}

bool plan_player::cue_command(const std::string& when) {
  const auto found = std::find_if(cues_.begin(), cues_.end(), [&](const cue& one) { return one.when == when; });
  if (found == cues_.end()) return false;
  const std::string text = found->command;
  cues_.erase(found);
  command(text);
  return true;
}

void plan_player::command(const std::string& text) {
  std::string rest = text;
  const std::string verb = first_word(rest);
  INFO(text);
  if (verb == "later") {
    on_.now += 60'000;
  } else if (verb == "approve" || verb == "reject") {
    const std::string step = first_word(rest);
    answer(step, verb == "approve", rest);
  } else if (verb == "cancel" && !rest.empty()) {
    REQUIRE(is_ok(on_.cancel_step(rest).status()));
  } else {
    const std::map<std::string, v1::ControlPlan::Action> actions{{"pause", v1::ControlPlan::ACTION_PAUSE},
                                                                 {"resume", v1::ControlPlan::ACTION_RESUME},
                                                                 {"cancel", v1::ControlPlan::ACTION_CANCEL},
                                                                 {"cancel-all", v1::ControlPlan::ACTION_CANCEL_ALL},
                                                                 {"retry", v1::ControlPlan::ACTION_RETRY}};
    const auto outcome = on_.control(actions.at(verb));
    INFO(outcome.status().message());
    REQUIRE(is_ok(outcome.status()));
  }
}

void plan_player::answer(const std::string& step, bool is_approved, const std::string& data) {
  v1::Command command;
  command.set_by("user carol");
  auto& update = *command.mutable_update_task_status();
  const auto id = core::find_approval(on_.tables.inner, plan_id{on_.plan}, step);
  if (!id) return refusals_.push_back(id.failure().message);
  update.set_task_id(id->value);
  update.set_state(is_approved ? v1::TASK_STATE_COMPLETED : v1::TASK_STATE_FAILED);
  update.set_result(data);
  const auto outcome = on_.apply(std::move(command));
  if (!is_ok(outcome.status())) refusals_.push_back(outcome.status().message());
}

/// Each item with its value, and what templates have made of its task.
std::string plan_player::describe_items(const v1::TaskStatus& array) const {
  const auto counts = core::views::read_item_counts(on_.tables.inner, array);
  if (!counts) return {};
  const auto step = core::views::read_step(on_.tables.inner, on_.plan, array.step_index());
  std::string text =
      ">   " + std::to_string(counts->total()) + " items, " + std::to_string(counts->waiting()) + " not started\n";
  for (std::uint64_t id = array.array_id(); id < array.array_id() + counts->total(); ++id) {
    const auto task = core::get_task(on_.tables.inner, task_id{id}, true, false);
    if (!task) continue;
    text += ">   [" + std::to_string(task->item_index()) + "] " + task->item() + ": " + name_of(task->status().state());
    if (task->status().reason() != v1::REASON_UNSPECIFIED) text += " (" + name_of(task->status().reason()) + ")";
    if (!task->status().reason_text().empty()) text += ": " + task->status().reason_text();
    const bool has_own = on_.tables.inner.get(core::table::task_spec, core::key{}.u64(id)).has_value();
    text += (has_own ? "  " + task->spec().payload() + describe_place(*step, task->spec()) : std::string{}) + "\n";
  }
  return text;
}

std::string plan_player::describe() const {
  std::string text = "> ran:";
  for (const std::string& step : order_) text += " " + step;
  text += "\n";
  for (const std::string& why : refusals_) text += "> answer refused: " + why + "\n";
  const auto add = [&text](const std::string& name, const std::string& state, v1::Reason reason,
                           const std::string& why) {
    text += "> " + name + ": " + state;
    if (reason != v1::REASON_UNSPECIFIED) text += " (" + name_of(reason) + ")";
    if (!why.empty()) text += ": " + why;
    text += "\n";
  };
  for (const std::string& step : steps_) {
    const auto is = on_.status(step);
    add(step, name_of(is.state()), is.reason(), is.reason_text());
    const auto spec = core::views::read_spec(on_.tables.inner, on_.ids.at(step));
    const auto record = core::views::read_step(on_.tables.inner, on_.plan, is.step_index());
    if (is.is_array()) {
      text += describe_items(is);
    } else if (record->has_made_from()) {
      text += ">   " + spec->title() + " " + spec->payload() + describe_place(*record, *spec) + "\n";
    }
  }
  const auto is = on_.plan_status();
  add("plan", name_of(is.state()), is.reason(), is.reason_text());
  const auto result =
      core::views::read_record<v1::TaskResult>(on_.tables.inner, core::table::task_result, core::key{}.u64(on_.plan));
  if (result) text += "> result: " + result->payload() + "\n";
  return text;
}

}  // namespace hive::test
