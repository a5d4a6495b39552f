#include "apps/hivectl/apply/change_planner.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "apps/hivectl/apply/definition_users.hpp"
#include "apps/hivectl/definitions/definition_commands.hpp"
#include "apps/hivectl/limits/limit_settings.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "base/message_parts.hpp"
#include "core/queries/dropped_settings.hpp"
#include "core/queries/request_defaults.hpp"
#include "core/queries/unset_limit.hpp"
#include "core/schedules/scheduled_call.hpp"
#include "core/validation/spec_rules.hpp"

namespace hive::hivectl {
namespace {

using change_action = planned_change::action;

constexpr std::uint32_t list_page = 1000;

error at_place(const std::string& place, error failure) {
  failure.message = place + ": " + failure.message;
  return failure;
}

template <class Response>
result<std::string> without_note(const result<Response>& response) {
  return response ? result<std::string>{std::string{}} : response.failure();
}

bool has_same_bytes(const google::protobuf::Message& one, const google::protobuf::Message& other) {
  return one.SerializeAsString() == other.SerializeAsString();
}

/// Of a queue or a limit: the fields that a file can set.
template <class Settings>
Settings settings_only(Settings settings) {
  settings.clear_changed_unix_ms();
  settings.clear_changed_by();
  settings.clear_apply_set();
  if constexpr (requires { settings.is_paused(); }) {
    settings.clear_is_paused();
    settings.clear_pause_text();
    settings.clear_paused_by();
    settings.clear_paused_unix_ms();
  }
  return settings;
}

/// A schedule as the node stores it, but without its set, a trace and the defaults of retries and timeouts.
v1::ScheduleSpec comparable_spec(v1::ScheduleSpec spec) {
  spec.clear_apply_set();
  // The node's fallback attempts depend on its settings.
  for_each_part<v1::TaskSpec>(spec, [](v1::TaskSpec& task) { task.mutable_retry()->clear_fallback_attempts(); });
  if (!spec.has_task()) return spec;
  v1::TaskSpec& task = *spec.mutable_task();
  core::apply_request_defaults(task, /*fallback_attempts=*/0);
  const v1::TaskSpec asked = task;
  if (!core::normalize_spec(task, {}, {})) task = asked;  // the node reports what is wrong
  *task.mutable_retry() = asked.retry();
  *task.mutable_timeouts() = asked.timeouts();
  task.clear_trace_parent();
  task.clear_trace_state();
  return spec;
}

class change_planner {
 public:
  change_planner(client& connection, const wanted_state& state, const apply_scope& scope)
      : connection_(connection), state_(state), scope_(scope) {}

  result<change_plan> plan() {
    // Queues and limits come first, so that they apply to the first run of a new schedule.
    for (const auto part : {&change_planner::plan_queues, &change_planner::plan_limits, &change_planner::plan_webhooks,
                            &change_planner::plan_definitions, &change_planner::plan_schedules}) {
      if (const auto planned = (this->*part)(); !planned) return planned.failure();
    }
    for (const planned_change& change : plan_.changes) {
      if (const auto checked = scope_.check_claim(change.kind, change.name, change.earlier_set); !checked)
        return at_place(change.place, checked.failure());
    }
    if (const auto checked = check_removed_definitions(); !checked) return checked.failure();
    // Removals come last and in reverse, so that a schedule goes before its definition.
    plan_.changes.insert(plan_.changes.end(), removals_.rbegin(), removals_.rend());
    return std::move(plan_);
  }

 private:
  using maker = std::function<result<std::string>()>;

  /// `known` is the entry on the node, or null. `is_same` need not consider its set.
  template <class Entry>
  void add(const char* kind, const std::string& name, const std::string& place, const Entry* known, bool is_same,
           maker make) {
    const std::string set = known != nullptr ? known->apply_set() : std::string{};
    change_action what = change_action::create;
    if (known != nullptr) what = is_same && !scope_.moves(set) ? change_action::keep : change_action::update;
    plan_.changes.push_back({what, kind, name, place, what == change_action::keep ? maker{} : std::move(make), set});
  }

  template <class Settings, class Entry>
  [[nodiscard]] bool is_pruned(const wanted_kind<Settings>& kind, const Entry& known) const {
    return scope_.prunes(known.apply_set()) && kind && !kind->contains(known.name());
  }

  /// `remove` is the client's call that deletes by name.
  template <class Response>
  void add_removal(const char* kind, const std::string& name, result<Response> (client::*remove)(std::string)) {
    const maker make = [&node = connection_, remove, name] { return without_note((node.*remove)(name)); };
    removals_.push_back({change_action::remove, kind, name, {}, make, scope_.set});
  }

  template <class Settings>
  void plan_settings(const char* kind, const std::map<std::string, wanted<Settings>>& asked,
                     const std::map<std::string, Settings>& present, result<Settings> (client::*set)(Settings)) {
    for (const auto& entry : asked) {
      const Settings& settings = entry.second.settings;
      const auto known = present.find(entry.first);
      const bool exists = known != present.end();
      add(kind, entry.first, entry.second.place, exists ? &known->second : nullptr,
          exists && has_same_bytes(settings_only(known->second), settings_only(settings)),
          [&node = connection_, set, &settings] { return without_note((node.*set)(settings)); });
    }
  }

  result<void> plan_queues() {
    if (!state_.queues) return {};
    v1::ListQueuesRequest request;
    request.set_limit(list_page);
    const auto all = read_all_names(
        request, [&](const auto& page) { return connection_.list_queues(page); },
        [](auto& page) { return page.mutable_queues(); });
    if (!all) return all.failure();
    std::map<std::string, v1::Queue> present;
    for (const v1::QueueView& view : all->queues()) {
      const v1::Queue& queue = view.queue();
      if (queue.changed_unix_ms() == 0) continue;  // it has tasks or is paused, but has no settings
      present.emplace(queue.name(), queue);
      if (!is_pruned(state_.queues, queue)) continue;
      if (queue.is_paused())
        return error{errc::failed_precondition, "cannot prune the queue " + queue.name() + " while it is paused", {}};
      add_removal("queue", queue.name(), &client::delete_queue);
    }
    plan_settings("queue", *state_.queues, present, &client::set_queue);
    return {};
  }

  result<void> plan_limits() {
    if (!state_.limits) return {};
    v1::ListLimitsRequest request;
    request.set_limit(list_page);
    const auto all = read_all_names(
        request, [&](const auto& page) { return connection_.list_limits(page); },
        [](auto& page) { return page.mutable_limits(); });
    if (!all) return all.failure();
    std::map<std::string, v1::Limit> present;
    for (const v1::LimitView& view : all->limits()) {
      if (!view.is_set()) continue;
      present.emplace(view.limit().name(), view.limit());
      if (is_pruned(state_.limits, view.limit())) add_removal("limit", view.limit().name(), &client::delete_limit);
    }
    for (const auto& entry : *state_.limits) {
      if (const std::string partial = core::warn_of_partial_keys(entry.second.settings); !partial.empty()) {
        plan_.limit_advice.push_back(entry.second.place + ": limits." + entry.first + ": " + partial);
      }
    }
    plan_settings("limit", *state_.limits, present, &client::set_limit);
    return {};
  }

  result<void> plan_webhooks() {
    if (!state_.webhooks) return {};
    const auto all = connection_.list_webhooks();
    if (!all) return all.failure();
    const auto& present = all->webhooks();
    for (const v1::Webhook& one : present) {
      if (is_pruned(state_.webhooks, one)) add_removal("webhook", one.name(), &client::delete_webhook);
    }
    for (const auto& entry : *state_.webhooks) {
      const v1::Webhook& asked = entry.second.settings;
      const auto known =
          std::find_if(present.begin(), present.end(), [&](const auto& one) { return one.name() == asked.name(); });
      const bool exists = known != present.end();
      const bool is_same = exists && known->url() == asked.url() && has_same_bytes(known->filter(), asked.filter());
      add("webhook", asked.name(), entry.second.place, exists ? &*known : nullptr, is_same,
          [&node = connection_, &asked]() -> result<std::string> {
            const auto made = node.set_webhook(asked);
            if (!made) return made.failure();
            const bool is_generated = asked.secret().empty() && !made->secret().empty();
            return is_generated ? "signed with " + made->secret() : std::string{};
          });
    }
    return {};
  }

  result<void> plan_definitions() {
    if (!state_.definitions) return {};
    const auto all = read_all_definitions(connection_);
    if (!all) return all.failure();
    std::map<std::string, const v1::Definition*> present;
    for (const v1::Definition& one : all->definitions()) {
      present.emplace(one.name(), &one);
      if (is_pruned(state_.definitions, one)) {
        add_removal("definition", one.name(), &client::delete_definition);
      } else if (!state_.definitions->contains(one.name())) {
        spared_definitions_.emplace(one.name(), one.version());
      }
    }
    for (const auto& entry : *state_.definitions) {
      const v1::DefinePlanRequest& asked = entry.second.settings;
      v1::DefinePlanRequest trial = asked;
      trial.set_is_dry_run(true);
      const auto tried = connection_.define_plan(std::move(trial));
      if (!tried) return at_place(entry.second.place, tried.failure());
      if (!tried->is_unchanged()) note_new_version(entry.second, *tried);
      add("definition", entry.first, entry.second.place, present[entry.first], tried->is_unchanged(),
          [&node = connection_, &asked]() -> result<std::string> {
            const auto made = node.define_plan(asked);
            if (!made) return made.failure();
            return "version " + std::to_string(made->definition().version());
          });
    }
    return {};
  }

  /// The files' limits are set before anything that uses them.
  [[nodiscard]] bool is_about_wanted_limit(const std::string& warning) const {
    const auto is_named = [&](const auto& one) { return warning.ends_with(core::unset_limit_warning(one.first)); };
    return state_.limits && std::ranges::any_of(*state_.limits, is_named);
  }

  void note_new_version(const wanted<v1::DefinePlanRequest>& asked, const v1::DefinePlanResponse& tried) {
    v1::StoredDefinition& next = new_versions_[tried.definition().name()];
    *next.mutable_definition() = tried.definition();
    *next.mutable_document() = asked.settings.document();
    for (const std::string& line : asked.warnings) plan_.warnings.push_back(asked.place + ": " + line);
    for (const std::string& line : asked.advice) plan_.advice.push_back(asked.place + ": " + line);
    for (int i = 0; const std::string& line : tried.warnings()) {
      const v1::WarningCode code = warning_code_of(tried, i++);
      // The schedules of the files are checked against the new version, and updated with it.
      const bool is_outdated = code.kind() == v1::WarningCode::KIND_SCHEDULE_BROKEN && state_.schedules &&
                               state_.schedules->contains(code.schedule());
      if (!is_outdated && !is_about_wanted_limit(line)) plan_.warnings.push_back(asked.place + ": " + line);
    }
  }

  /// The node cannot check a schedule against a version that it does not have yet.
  result<void> check_schedule(const wanted<v1::ScheduleSpec>& asked, bool is_same) {
    const v1::ScheduleSpec& spec = asked.settings;
    const v1::DefinitionCall& call = spec.definition();
    const auto next = new_versions_.find(call.name());
    if (next != new_versions_.end() && (call.version() == 0 || call.version() == next->second.definition().version()))
      return core::check_scheduled_call(spec, next->second, {}, wall_clock_ms());
    if (is_same) return {};
    v1::SetScheduleRequest trial;
    *trial.mutable_spec() = spec;
    trial.set_is_dry_run(true);
    const auto tried = connection_.set_schedule(std::move(trial));
    if (!tried) return tried.failure();
    for (int i = 0; const std::string& note : tried->notes()) {
      // A file states the whole schedule, so it drops settings on purpose.
      const bool is_drop = warning_code_of(*tried, i++).kind() == v1::WarningCode::KIND_DROPPED_SETTINGS;
      if (!is_drop && !is_about_wanted_limit(note))
        plan_.warnings.push_back(asked.place + ": schedules." + spec.name() + ": " + note);
    }
    return {};
  }

  result<void> plan_schedules() {
    if (!state_.schedules && !removes_definitions()) return {};
    v1::ListSchedulesRequest request;
    request.set_limit(list_page);
    const auto all = read_all_names(
        request, [&](const auto& page) { return connection_.list_schedules(page); },
        [](auto& page) { return page.mutable_schedules(); });
    if (!all) return all.failure();
    for (const v1::Schedule& one : all->schedules()) {
      if (is_pruned(state_.schedules, one.spec())) {
        add_removal("schedule", one.spec().name(), &client::delete_schedule);
      } else if (removes_definitions() && !(state_.schedules && state_.schedules->contains(one.spec().name()))) {
        const auto whole = connection_.get_schedule(one.spec().name());  // a list leaves out the plan
        if (!whole) return whole.failure();
        kept_schedules_[one.spec().name()] = whole->schedule().spec();
      }
    }
    if (!state_.schedules) return {};
    for (const auto& entry : *state_.schedules) {
      if (const auto planned = plan_schedule(entry.second); !planned)
        return at_place(entry.second.place + ": schedules." + entry.first, planned.failure());
    }
    return {};
  }

  result<void> plan_schedule(const wanted<v1::ScheduleSpec>& asked) {
    const v1::ScheduleSpec& spec = asked.settings;
    const auto known = connection_.get_schedule(spec.name());
    if (!known && known.failure().code != errc::not_found) return known.failure();
    const bool is_same = known && !scope_.moves(known->schedule().spec().apply_set()) &&
                         has_same_bytes(comparable_spec(known->schedule().spec()), comparable_spec(spec));
    if (auto checked = check_schedule(asked, is_same); !checked) return checked;
    kept_schedules_[spec.name()] = spec;
    add("schedule", spec.name(), asked.place, known ? &known->schedule().spec() : nullptr, is_same,
        [&node = connection_, &spec] {
          v1::SetScheduleRequest request;
          *request.mutable_spec() = spec;
          return without_note(node.set_schedule(std::move(request)));
        });
    return {};
  }

  static bool is_definition(const planned_change& one) { return one.kind == "definition"; }

  [[nodiscard]] bool removes_definitions() const { return std::ranges::any_of(removals_, is_definition); }

  [[nodiscard]] result<void> check_removed_definitions() const {
    if (!removes_definitions()) return {};
    definition_users users{connection_};
    for (const auto& [name, spec] : kept_schedules_) {
      const v1::DefinitionCall& call = spec.definition();
      auto added = spec.has_plan() ? users.add_plan("the schedule " + name + " includes it", spec.plan())
                                   : users.add_call("the schedule " + name + " starts it", call.name(), call.version());
      if (!added) return added;
    }
    for (const auto& [name, asked] : *state_.definitions) {
      if (auto added = users.add_plan("the definition " + name + " includes it", asked.settings.document()); !added)
        return added;
    }
    for (const auto& [name, version] : spared_definitions_) {
      if (auto added = users.add_call("it is outside this set", name, version); !added) return added;
    }
    for (const planned_change& removal : removals_) {
      const auto user = users.by_definition().find(removal.name);
      if (!is_definition(removal) || user == users.by_definition().end()) continue;
      return error{
          errc::failed_precondition, "cannot prune the definition " + removal.name + ", because " + user->second, {}};
    }
    return {};
  }

  client& connection_;
  const wanted_state& state_;
  const apply_scope& scope_;
  change_plan plan_;
  std::vector<planned_change> removals_;
  std::map<std::string, v1::StoredDefinition> new_versions_;
  std::map<std::string, v1::ScheduleSpec> kept_schedules_;
  std::map<std::string, std::uint32_t> spared_definitions_;  // the newest versions of those that the files do not name
};

}  // namespace

result<change_plan> plan_changes(client& connection, const wanted_state& state, const apply_scope& scope) {
  return change_planner{connection, state, scope}.plan();
}

}  // namespace hive::hivectl
