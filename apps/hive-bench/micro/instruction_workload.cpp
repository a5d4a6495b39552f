// The workload of scripts/dev/benchmarks/count-instructions: tasks from creation to completion, through the rules and
// the store of a standalone node. Time and checkpoints follow the entries, not a clock, so that every run does the same
// work.
#include <chrono>
#include <cstdint>
#include <exception>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "apps/hive-bench/scenarios/plan_documents.hpp"
#include "base/errc.hpp"
#include "base/hex_text.hpp"
#include "core/machine/machine.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/state/rules_level.hpp"
#include "core/validation/spec_rules.hpp"
#include "persistence/store.hpp"

namespace hive {
namespace {

constexpr std::uint32_t task_count = 20'000;
constexpr std::uint32_t tasks_per_entry = 100;
constexpr std::uint32_t backlog_entries = 10;  // of submissions, before the worker gets its first task
constexpr std::uint32_t entries_per_checkpoint = 40;
constexpr std::uint32_t plan_width = 10;
constexpr std::size_t payload_bytes = 150;
constexpr std::int64_t entry_ms = 3;

using command_list = std::vector<v1::Command>;

template <class Value>
void require(const result<Value>& outcome) {
  if (!outcome) throw std::runtime_error(to_string(outcome.failure()));
}

v1::TaskSpec noop_spec() {
  v1::TaskSpec spec;
  spec.set_type("noop");
  spec.set_payload('"' + std::string(payload_bytes - 2, 'x') + '"');
  require(core::normalize_spec(spec, {}, "spec."));
  return spec;
}

/// With ascending idempotency keys, as hive's clients send them.
void add_tasks(std::uint32_t first, command_list& commands) {
  constexpr std::size_t key_digits = 16;
  for (std::uint32_t i = first; i < first + tasks_per_entry; ++i) {
    v1::CreateTask& create = *commands.emplace_back().mutable_create_task();
    *create.mutable_spec() = noop_spec();
    create.mutable_spec()->set_idempotency_key(std::string(key_digits, 'a') + to_hex(i, key_digits));
    create.set_content_hash(i + 1);
  }
}

/// Layers of steps, each of which needs two steps of the layer before.
void add_plan(command_list& commands) {
  v1::PlanDocument document = bench::new_document("layers");
  for (std::uint32_t i = 0; i < tasks_per_entry; ++i) {
    v1::PlanStepSpec& step = *document.add_steps();
    step.set_name("s" + std::to_string(i));
    *step.mutable_task() = noop_spec();
    if (i < plan_width) continue;
    step.add_needs("s" + std::to_string(i - plan_width));
    step.add_needs("s" + std::to_string((i / plan_width - 1) * plan_width + (i + 1) % plan_width));
  }
  auto checked = core::validate_plan(std::move(document), {});
  require(checked);
  v1::CreatePlan& create = *commands.emplace_back().mutable_create_plan();
  create.mutable_begin()->set_step_count(tasks_per_entry);
  create.mutable_begin()->set_edge_count(checked->edge_count);
  *create.mutable_begin()->mutable_document() = bench::new_document("layers");
  for (auto& step : checked->steps) *create.add_steps() = std::move(step);
}

void add_array(command_list& commands) {
  v1::TaskSpec& spec = *commands.emplace_back().mutable_create_task()->mutable_spec();
  spec = noop_spec();
  spec.mutable_fan_out()->set_range_first(1);
  spec.mutable_fan_out()->set_range_last(task_count);
}

/// A machine on a store, with one worker that completes each task in the entry after its lease.
class counted_node {
 public:
  explicit counted_node(const std::string& folder) {
    persistence::store_options options;
    options.folder = folder;
    options.checkpoint_interval = std::chrono::hours{1};
    // Valgrind cannot map the default, and a smaller map would bring checkpoints forward.
    options.map_bytes_max = std::uint64_t{2} << 30U;
    auto opened = persistence::store::open(options);
    require(opened);
    store_ = std::move(*opened);
    rules_.skip_digest();
    require(rules_.load(*store_->read()));
    command_list commands(2);
    commands[0].mutable_raise_rules()->set_level(core::rules_level_max);
    commands[1].mutable_register_worker()->mutable_spec()->set_name("worker");
    commands[1].mutable_register_worker()->mutable_spec()->set_slots(tasks_per_entry);
    commands[1].mutable_register_worker()->mutable_spec()->set_journal_level(23);
    worker_ = apply_counted_entry(commands).worker();
  }

  /// Adds the worker's reports and an offer to the commands, and commits them.
  void run_entry(command_list commands) {
    for (const auto& [task, attempt_number] : std::exchange(leased_, {})) {
      v1::Command& command = commands.emplace_back();
      command.set_reporting_worker_id(worker_.id());
      command.mutable_report()->set_task_id(task);
      command.mutable_report()->set_attempt(attempt_number);
      command.mutable_report()->mutable_completed();
      ++completed_;
    }
    v1::OfferSlots& offer = *commands.emplace_back().mutable_offer_slots();
    offer.set_worker_id(worker_.id());
    offer.set_session(worker_.session());
    offer.set_slots(entries_ < backlog_entries ? 0 : tasks_per_entry);
    apply_counted_entry(commands);
    if (++entries_ % entries_per_checkpoint == 0) require(store_->checkpoint());
    if (entries_ > task_count) throw std::runtime_error("the tasks do not finish");
  }

  [[nodiscard]] bool is_done() const { return completed_ == task_count; }

  std::uint64_t stored_bytes() {
    require(store_->checkpoint());
    return store_->figures().used_bytes;
  }

 private:
  /// The script counts the instructions below this name, and those of checkpoints. Returns the last outcome.
  [[gnu::noinline]] v1::Outcome apply_counted_entry(command_list& commands) {
    now_unix_ms_ += entry_ms;
    const auto tables = store_->write();
    core::effects out;
    std::vector<v1::Outcome> outcomes;
    outcomes.reserve(commands.size());
    for (v1::Command& command : commands) {
      command.set_time_unix_ms(now_unix_ms_);
      if (!command.has_report() && !command.has_offer_slots()) {  // as the leader does
        command.set_seed_high(~static_cast<std::uint64_t>(now_unix_ms_));
        command.set_seed_low(~0U);
      }
      outcomes.push_back(rules_.apply(command, *tables, out));
      if (!is_ok(outcomes.back().status())) throw std::runtime_error(outcomes.back().status().message());
    }
    rules_.flush(*tables);
    require(tables->commit());
    for (const auto& made : out.assignments) leased_.emplace_back(made.message.task_id(), made.message.attempt());
    return std::move(outcomes.back());
  }

  std::unique_ptr<persistence::store> store_;
  core::machine rules_;
  v1::Worker worker_;
  std::vector<std::pair<std::uint64_t, std::uint32_t>> leased_;
  std::int64_t now_unix_ms_ = 1'800'000'000'000;
  std::uint32_t entries_ = 0;
  std::uint32_t completed_ = 0;
};

void run_workload(const std::string& kind, const std::string& folder) {
  if (kind != "task" && kind != "step" && kind != "item") throw std::runtime_error("unknown workload " + kind);
  counted_node node{folder};
  for (std::uint32_t submitted = 0; !node.is_done(); submitted += tasks_per_entry) {
    command_list commands;
    if (kind == "task" && submitted < task_count) add_tasks(submitted, commands);
    if (kind == "step" && submitted < task_count) add_plan(commands);
    if (kind == "item" && submitted == 0) add_array(commands);
    node.run_entry(std::move(commands));
  }
  std::cout << task_count << ' ' << node.stored_bytes() / task_count << '\n';
}

}  // namespace
}  // namespace hive

int main(int argc, char** argv) try {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.size() != 2) {
    std::cerr << "usage: hive_instructions task|step|item EMPTY_FOLDER\n"
                 "Prints the number of tasks and the stored bytes per task.\n";
    return 2;
  }
  hive::run_workload(arguments[0], arguments[1]);
  return 0;
} catch (const std::exception& failure) {
  std::cerr << "hive_instructions: " << failure.what() << '\n';
  return 1;
}
