#include "actors/plans/plan_rehearsal.hpp"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/file_tree.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/uploader_rows.hpp"

namespace hive {
namespace {

constexpr int rehearsal_batch = 100;  // steps or timers in one command
constexpr int rehearsal_ticks_max = 1'000'000;

/// Hides the timers of all other work, so that ticks serve only the rehearsed plan.
class tables_without_timers final : public core::table_reader {
 public:
  explicit tables_without_timers(const core::table_reader& all) : all_(all) {}

  [[nodiscard]] std::optional<std::string_view> get(core::table where, std::string_view key) const override {
    return is_shown(where) ? all_.get(where, key) : std::nullopt;
  }
  void scan(core::table where, std::string_view from, const core::scan_visitor& visit) const override {
    if (is_shown(where)) all_.scan(where, from, visit);
  }
  void scan_back(core::table where, std::string_view before, const core::scan_visitor& visit) const override {
    if (is_shown(where)) all_.scan_back(where, before, visit);
  }
  [[nodiscard]] std::uint64_t size(core::table where) const override { return is_shown(where) ? all_.size(where) : 0; }

 private:
  static bool is_shown(core::table where) { return where != core::table::timer && where != core::table::timer_backlog; }

  const core::table_reader& all_;
};

error too_large_to_rehearse() { return {errc::resource_exhausted, "the plan has too many steps or items", {}}; }

/// Removes what would only delay a lookup in the cache. None of it is part of a key.
void remove_delays(v1::PlanDocument& head) {
  head.clear_max_parallel();
  head.clear_limits();
  head.set_failure_policy(v1::FAILURE_POLICY_CONTINUE);
}

void remove_delays(v1::TaskSpec& task) {
  task.clear_limits();
  task.clear_delay_ms();
  task.clear_not_before_unix_ms();
  if (task.has_fan_out()) task.mutable_fan_out()->clear_max_parallel();
}

}  // namespace

plan_rehearsal::plan_rehearsal(const core::table_reader& snapshot, const core::core_limits& limits,
                               std::uint32_t rules_level, std::int64_t now_unix_ms, v1::Caller caller)
    : below_(std::make_unique<tables_without_timers>(snapshot)),
      tables_(*below_),
      rules_(limits),
      rules_level_(rules_level),
      now_unix_ms_(now_unix_ms),
      caller_(std::move(caller)) {
  rules_.skip_digest();
}

result<v1::Outcome> plan_rehearsal::apply(v1::Command command) {
  if (tables_.growth_bytes() > written_bytes_max) return too_large_to_rehearse();
  command.set_time_unix_ms(now_unix_ms_);
  if (caller_.has_scope() && !command.has_tick() && !command.has_raise_rules()) *command.mutable_caller() = caller_;
  core::effects dropped;
  v1::Outcome outcome = rules_.apply(command, tables_, dropped);
  if (!is_ok(outcome.status())) return to_error(outcome.status());
  return outcome;
}

result<void> plan_rehearsal::add_tree(v1::TreeListing listing) {
  if (auto normal = normalize_listing(listing); !normal)
    return error{normal.failure().code, normal.failure().message, "local_trees"};
  for (const v1::TreeEntry& entry : listing.entries()) {
    for (int i = 0; i < entry.pieces_size(); ++i) {
      v1::PieceRecord piece;
      piece.set_bytes(static_cast<std::uint32_t>(piece_bytes(entry, i)));
      piece.set_is_stored(true);
      tables_.put(core::table::file_piece, entry.pieces(i), piece.SerializeAsString());
      tables_.put(core::table::file_uploader, core::uploader_row(core::upload_kind::piece, entry.pieces(i), caller_),
                  {});
    }
  }
  v1::Command command;
  command.mutable_change_files()->set_hold_ms(1);
  *command.mutable_change_files()->mutable_add_tree() = std::move(listing);
  const auto added = apply(std::move(command));
  return added ? result<void>{} : added.failure();
}

result<plan_id> plan_rehearsal::stage(const core::plan_draft& plan) {
  v1::Command first;
  v1::BeginPlan& begin = *first.mutable_begin_plan() = plan.begin;
  begin.clear_idempotency_key();
  begin.mutable_parent_spec()->clear_unique();
  remove_delays(*begin.mutable_document());
  const auto begun = apply(std::move(first));
  if (!begun) return begun.failure();
  for (std::uint32_t next = 0; next < plan.steps.size();) {
    v1::Command command;
    v1::AppendSteps& part = *command.mutable_append_steps();
    part.set_plan_id(begun->id());
    part.set_first_index(next);
    while (next < plan.steps.size() && part.steps_size() < rehearsal_batch) {
      v1::PlannedStep& step = *part.add_steps() = plan.steps[next++];
      remove_delays(*step.mutable_task());
    }
    if (const auto appended = apply(std::move(command)); !appended) return appended.failure();
  }
  return plan_id{begun->id()};
}

result<void> plan_rehearsal::start(plan_id plan, const std::string& rerun_revision) {
  v1::Command command;
  command.mutable_reuse_steps()->set_plan_id(plan.value);
  command.mutable_reuse_steps()->set_source_revision(rerun_revision);
  for (bool is_copying = !rerun_revision.empty(); is_copying;) {
    const auto copied = apply(command);
    if (!copied) return copied.failure();
    is_copying = copied->count() != 0;
  }
  command.mutable_commit_plan()->set_plan_id(plan.value);
  const auto committed = apply(command);
  return committed ? result<void>{} : committed.failure();
}

result<plan_id> plan_rehearsal::run(const core::plan_draft& plan,
                                    const google::protobuf::RepeatedPtrField<v1::TreeListing>& local_trees,
                                    const std::string& rerun_revision) {
  if (plan.steps.size() > steps_max) return too_large_to_rehearse();
  if (auto loaded = rules_.load(tables_); !loaded) return loaded.failure();
  now_unix_ms_ = std::max(now_unix_ms_, rules_.applied_unix_ms());
  if (rules_level_ > rules_.rules_level()) {
    v1::Command raise;
    raise.mutable_raise_rules()->set_level(rules_level_);
    if (const auto raised = apply(std::move(raise)); !raised) return raised.failure();
  }
  for (const v1::TreeListing& listing : local_trees) {
    if (auto added = add_tree(listing); !added) return added.failure();
  }
  auto id = stage(plan);
  if (!id) return id;
  if (auto started = start(*id, rerun_revision); !started) return started.failure();
  v1::Command tick;
  tick.mutable_tick()->set_limit(rehearsal_batch);
  for (int count = 0; count < rehearsal_ticks_max; ++count) {
    const std::int64_t due = rules_.next_due_unix_ms(tables_);
    // A further tick could purge a plan that has ended.
    const bool has_ended =
        core::views::is_final_state(core::views::read_plan_status(tables_, id->value).value().state());
    if (has_ended || due < 0 || due > now_unix_ms_) return id;
    if (const auto ticked = apply(tick); !ticked) return ticked.failure();
  }
  return too_large_to_rehearse();
}

}  // namespace hive
