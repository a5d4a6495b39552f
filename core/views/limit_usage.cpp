#include "core/views/limit_usage.hpp"

#include <algorithm>
#include <set>

#include "base/duration.hpp"
#include "base/time_text.hpp"
#include "core/records/lingering_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/signature_table.hpp"

namespace hive::core::views {
namespace {

constexpr std::size_t holders_max = 100;
constexpr std::size_t holders_named_max = 5;

/// Calls `visit` with each task that a worker, or a client by hand, has, and with the parents of plans that hold
/// limits. Attempts that linger count, too.
template <class Visitor>
void for_each_held(const table_reader& tables, const Visitor& visit) {
  tables.scan(table::lease, {}, [&](std::string_view at, std::string_view) {
    const std::uint64_t id = read_u64(at, 8);
    const auto status = read_status(tables, id);
    if (status && status->has_sub_plan()) return true;
    if (status && !status->is_array() && (!status->is_plan_parent() || status->has_limits())) visit(id, *status);
    return true;
  });
  for_each_lingering(tables, [&](task_id id, const v1::TaskStatus& row) { visit(id.value, row); });
}

/// Calls `visit` with each workflow that keeps units between its attempts, and the signature that names them.
template <class Visitor>
void for_each_keeper(const table_reader& tables, const Visitor& visit) {
  scan_prefix(tables, table::kept_units, {},
              [&](std::string_view at, std::string_view signature) { visit(read_u64(at, 0), read_u32(signature, 0)); });
}

/// A signature without the parts that no workflow keeps. Like a plan's, its queue does not count.
v1::Signature kept_part_of(v1::Signature signature) {
  signature.clear_holds();
  return signature;
}

std::string describe_holder(const v1::LimitHolder& holder) {
  const std::string id = to_string(task_id{holder.task_id()});
  const std::string since = format_time(holder.since_unix_ms());
  return holder.is_kept() ? "Workflow " + id + " has kept it since " + since + ", and is not running now."
                          : "Task " + id + " has held it since " + since + ".";
}

std::string at_time(std::int64_t unix_ms, std::int64_t now_unix_ms) {
  return format_time(unix_ms) + " (" + format_wait(unix_ms, now_unix_ms) + ")";
}

std::string colon_text(const std::string& text) { return text.empty() ? "" : ": " + text; }

}  // namespace

std::vector<std::string> label_holds_of(const table_reader& tables, const v1::TaskSpec& spec) {
  std::set<std::string> names;
  for (const v1::Label& label : spec.labels()) names.insert(label_hold(label));
  if (const auto plan = spec.plan_id() == 0 ? std::nullopt : read_spec_without_payload(tables, spec.plan_id())) {
    for (const v1::Label& label : plan->labels()) names.insert(label_hold(label));
  }
  return {names.begin(), names.end()};
}

limit_usage::limit_usage(const table_reader& tables, bool counts_waiting) : tables_(tables) {
  settings_.load(tables);
  for_each_held(tables, [this](std::uint64_t, const v1::TaskStatus& status) {
    count_held(signature_of(status.signature_id()), status.is_plan_parent());
  });
  for_each_keeper(tables, [this](std::uint64_t, std::uint32_t signature) {
    count_held(kept_part_of(signature_of(signature)), /*is_plan=*/true);
  });
  if (!counts_waiting) return;
  scan_prefix(tables, table::counter, "r", [this](std::string_view name, std::string_view value) {
    count_waiting(signature_of(read_u32(name, 1)), read_u64(value, 0), false);
  });
  tables.scan(table::plan_line, {}, [this](std::string_view at, std::string_view) {
    if (const auto parent = read_status(tables_, read_u64(at, 4)))
      count_waiting(signature_of(parent->signature_id()), 1, true);
    return true;
  });
}

const v1::Signature& limit_usage::signature_of(std::uint32_t id) const {
  const auto [place, is_new] = signatures_.try_emplace(id);
  if (is_new) place->second = read_signature(tables_, id).value_or(v1::Signature{});
  return place->second;
}

void limit_usage::count_held(const v1::Signature& signature, bool is_plan) {
  for (const ask& asked : asks_of(signature, is_plan)) keys_[asked.row].used += asked.units;
  if (signature.plan_id() == 0) return;
  for (const auto& limit : signature.limits()) borrowed_[loan_row(signature.plan_id(), limit)] += limit.units();
}

void limit_usage::count_waiting(const v1::Signature& signature, std::uint64_t count, bool is_plan) {
  if (signature.has_kept_units()) {
    keys_[queue_row(signature.queue())].waiting += count;
    return;
  }
  for (const ask& asked : asks_of(signature, is_plan)) keys_[asked.row].waiting += count;
  std::set<std::string> names;
  for (const auto& limit : signature.limits()) names.insert(limit.name());
  for (const std::string& name : names) waiting_[name] += count;
}

std::vector<limit_usage::ask> limit_usage::asks_of(const v1::Signature& signature, bool is_plan) const {
  std::vector<ask> asks;
  if (!is_plan) asks.push_back({queue_row(signature.queue()), 1});
  for (const auto& limit : signature.limits()) {
    const std::string total = total_row(limit.name());
    const auto borrowed =
        signature.plan_id() == 0 ? borrowed_.end() : borrowed_.find(loan_row(signature.plan_id(), limit));
    const std::uint32_t wanted = signature.has_kept_units() ? 0 : limit.units();
    const std::uint32_t units = units_beyond_loan(wanted, units_held(signature.plan_limits(), limit),
                                                  borrowed == borrowed_.end() ? 0 : borrowed->second);
    asks.push_back({key_row(limit.name(), limit.key()), units});
    if (settings_.bounds_of_row(total).max_running == 0) continue;
    const auto known = std::find_if(asks.begin(), asks.end(), [&](const ask& one) { return one.row == total; });
    if (known != asks.end()) {
      known->units += units;
    } else {
      asks.push_back({total, units});
    }
  }
  for (const std::string& hold : signature.holds()) asks.push_back({hold_row(hold), 1});
  return asks;
}

std::uint64_t limit_usage::waiting(const std::string& limit) const {
  const auto found = waiting_.find(limit);
  return found == waiting_.end() ? 0 : found->second;
}

v1::LimitKey limit_usage::state_of(const std::string& row) const {
  return read_record<v1::LimitKey>(tables_, table::limit_key, row).value_or(v1::LimitKey{});
}

limit_usage::holder_lists limit_usage::holders(const std::string& prefix) const {
  holder_lists found;
  const auto add = [&](std::uint64_t id, const v1::TaskStatus& status, v1::Signature signature, bool is_kept) {
    signature.clear_plan_limits();  // a step is listed with all of its units, also those that its plan lends
    for (const ask& asked : asks_of(signature, status.is_plan_parent() || is_kept)) {
      if (!asked.row.starts_with(prefix)) continue;
      v1::LimitHolder& holder = found[asked.row].emplace_back();
      holder.set_task_id(id);
      holder.set_units(asked.units);
      holder.set_since_unix_ms(status.has_kept_units() ? status.kept_units().since_unix_ms() : status.leased_unix_ms());
      holder.set_worker_id(status.worker_id());
      holder.set_is_kept(is_kept);
    }
  };
  for_each_held(tables_, [&](std::uint64_t id, const v1::TaskStatus& status) {
    add(id, status, signature_of(status.signature_id()), /*is_kept=*/false);
  });
  for_each_keeper(tables_, [&](std::uint64_t id, std::uint32_t signature) {
    if (const auto status = read_status(tables_, id))
      add(id, *status, kept_part_of(signature_of(signature)), /*is_kept=*/true);
  });
  for (auto& [row, list] : found) {
    std::sort(list.begin(), list.end(), [](const v1::LimitHolder& left, const v1::LimitHolder& right) {
      return std::pair{left.since_unix_ms(), left.task_id()} < std::pair{right.since_unix_ms(), right.task_id()};
    });
    if (list.size() > holders_max) list.resize(holders_max);
  }
  return found;
}

bool limit_usage::has_room(const ask& one, bool is_exempt, bool is_waking) const {
  limited_key key;
  key.bounds = settings_.bounds_of_row(one.row);
  const auto usage = keys_.find(one.row);
  if (usage != keys_.end()) key.used = usage->second.used;
  key.take_state(state_of(one.row));
  return key.has_room(one.units, is_exempt, is_waking);
}

bool limit_usage::is_stopped(const v1::Signature& signature) const {
  // Only a key that is paused or closed lacks room for no units.
  const auto is_open = [&](const ask& one) {
    return has_room({one.row, 0}, /*is_exempt=*/true, signature.is_waking());
  };
  return settings_.hold_of_type(signature.type()) != nullptr ||
         !std::ranges::all_of(asks_of(signature, /*is_plan=*/false), is_open);
}

bool limit_usage::has_held_label(const v1::TaskSpec& spec) const {
  return settings_.has_label_holds() &&
         std::ranges::any_of(label_holds_of(tables_, spec),
                             [this](const std::string& name) { return settings_.hold(name) != nullptr; });
}

std::uint64_t limit_usage::take_room(const v1::Signature& signature, std::uint64_t count) {
  const auto is_held = [this](const std::string& name) { return settings_.hold(name) != nullptr; };
  if (settings_.hold_of_type(signature.type()) != nullptr ||
      std::any_of(signature.holds().begin(), signature.holds().end(), is_held))
    return 0;
  const std::vector<ask> asks = asks_of(signature, /*is_plan=*/false);
  for (const ask& one : asks) {
    if (!has_room(one, /*is_exempt=*/true, signature.is_waking())) return 0;
    const std::uint64_t most = settings_.bounds_of_row(one.row).max_running;
    if (most != 0 && one.units != 0) count = std::min(count, (most - keys_[one.row].used) / one.units);
  }
  for (const ask& one : asks) keys_[one.row].used += count * one.units;
  return count;
}

obstacle limit_usage::describe(const ask& one, bool is_exempt, bool is_waking, std::int64_t now_unix_ms) const {
  const std::string name = describe_key(one.row);
  const bool is_queue = one.row.front() == '\0';
  const v1::Queue* const queue = is_queue ? settings_.queue(std::string_view{one.row}.substr(1)) : nullptr;
  if (queue != nullptr && queue->is_paused()) {
    const std::string by = queue->paused_by().empty() ? "" : " by " + queue->paused_by();
    return {"Its " + name + " is paused" + colon_text(queue->pause_text()) + ".",
            {"Paused since " + format_time(queue->paused_unix_ms()) + by + ". Resume it with hivectl queue resume " +
             queue->name() + "."}};
  }
  const v1::LimitKey state = state_of(one.row);
  if (state.held_until_unix_ms() > now_unix_ms) {
    const std::string by = state.held_by().empty() ? "" : " by " + state.held_by();
    const std::string held = "The " + name + " is held until " + at_time(state.held_until_unix_ms(), now_unix_ms);
    return {held + by + colon_text(state.hold_text()) + ".", {}, state.held_until_unix_ms(), {}, held + "."};
  }
  if (state.opens_unix_ms() != 0 && !is_waking) {
    return {"Waiting for " + name + ": its rate allows the next start at " +
                at_time(state.opens_unix_ms(), now_unix_ms) + ".",
            {},
            state.opens_unix_ms()};
  }
  return describe_full(one, is_exempt);
}

obstacle limit_usage::describe_full(const ask& one, bool is_exempt) const {
  const limit_bounds bounds = settings_.bounds_of_row(one.row);
  const auto usage = keys_.find(one.row);
  const std::uint64_t used = usage == keys_.end() ? 0 : usage->second.used;
  const v1::Reservation reservation = state_of(one.row).reservation();
  const std::string reserved_for = "task " + to_string(task_id{reservation.task_id()});
  obstacle full{"Waiting for " + describe_key(one.row) + ": " + std::to_string(used) + " of " +
                    std::to_string(bounds.max_running) + " in use" +
                    (one.units > 1 ? ", and it asks for " + std::to_string(one.units) : "") + ".",
                {}};
  if (reservation.units() != 0) {
    full.scoped_summary = full.summary + " Freed units are reserved for a task that has waited long.";
    full.summary += " Freed units are reserved for " + reserved_for +
                    (is_exempt ? "." : ", which needs " + std::to_string(reservation.units()) + ".");
    full.details.push_back("Reserved since " + format_time(reservation.since_unix_ms()) +
                           ", because other requests kept overtaking " + reserved_for + ".");
  }
  if (one.units > bounds.max_running) {
    full.details.push_back(
        "It asks for more units than the limit allows, so it cannot start until the limit is raised.");
  } else if (one.units > 1 && reservation.units() == 0) {
    full.details.push_back("Smaller requests may overtake it until it has waited " +
                           format_duration_ms(bounds.reserve_after_ms) + "; then freed units are reserved for it.");
  }
  const auto held = holders(one.row)[one.row];
  for (const v1::LimitHolder& holder : held) full.holders.push_back(holder.task_id());
  for (std::size_t i = 0; i < std::min(held.size(), holders_named_max); ++i)
    full.details.push_back(describe_holder(held[i]));
  if (held.size() > holders_named_max) {
    const std::size_t more = held.size() - holders_named_max;
    full.details.push_back(
        (held.size() == holders_max ? "Other tasks holding it: at least " : "Other tasks holding it: ") +
        std::to_string(more) + ".");
  }
  return full;
}

std::vector<obstacle> limit_usage::obstacles(const v1::Signature& signature, const v1::TaskSpec& spec,
                                             std::int64_t now_unix_ms) const {
  std::vector<obstacle> found;
  const auto look_for_hold = [&](const std::string& name, const std::string& whom) {
    const v1::Hold* const hold = settings_.hold(name);
    if (hold == nullptr) return;
    const std::string by = hold->created_by().empty() ? "" : " by " + hold->created_by();
    found.push_back({whom + " are held" + colon_text(hold->reason()) + ".",
                     {"Held since " + format_time(hold->created_unix_ms()) + by +
                      ". Release them with hivectl hold release " + name + "."}});
  };
  look_for_hold(std::string{restore_hold}, "All tasks");
  look_for_hold(type_hold(signature.type()), "Tasks of type \"" + signature.type() + "\"");
  for (const auto& label : spec.labels())
    look_for_hold(label_hold(label), "Tasks with the label " + label.key() + "=" + label.value());
  if (const auto plan = spec.plan_id() != 0 ? read_spec_without_payload(tables_, spec.plan_id()) : std::nullopt) {
    for (const auto& label : plan->labels())
      look_for_hold(label_hold(label), "Plans with the label " + label.key() + "=" + label.value());
  }
  for (obstacle& one : full_limits(signature, false, now_unix_ms)) found.push_back(std::move(one));
  return found;
}

std::vector<obstacle> limit_usage::full_limits(const v1::Signature& signature, bool is_plan,
                                               std::int64_t now_unix_ms) const {
  std::vector<obstacle> found;
  const std::vector<ask> asks = asks_of(signature, is_plan);
  const bool is_exempt = signature.plan_id() != 0 || std::any_of(asks.begin(), asks.end(), [&](const ask& one) {
                           return state_of(one.row).reservation().signature_id() == signature.id();
                         });
  for (const ask& one : asks) {
    if (one.row.front() != hold_mark && !has_room(one, is_exempt, signature.is_waking()))
      found.push_back(describe(one, is_exempt, signature.is_waking(), now_unix_ms));
  }
  for (const ask& one : asks) {
    const v1::Reservation reservation = state_of(one.row).reservation();
    if (found.empty() || reservation.signature_id() != signature.id() || reservation.worker_id() != 0 ||
        !has_room(one, is_exempt, signature.is_waking()))
      continue;
    found.front().details.push_back("Meanwhile, units of " + describe_key(one.row) + " are reserved for task " +
                                    to_string(task_id{reservation.task_id()}) + ".");
  }
  return found;
}

}  // namespace hive::core::views
