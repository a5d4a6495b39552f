#include <algorithm>
#include <iostream>
#include <utility>

#include "apps/hivectl/limits/limit_settings.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "base/duration.hpp"
#include "core/queries/dropped_settings.hpp"

namespace hive::hivectl {
namespace {

v1::KeyLimit& key_of(v1::Limit& limit, const std::string& key) {
  const auto own = std::find_if(limit.mutable_keys()->begin(), limit.mutable_keys()->end(),
                                [&](const v1::KeyLimit& one) { return one.key() == key; });
  if (own != limit.mutable_keys()->end()) return *own;
  v1::KeyLimit& added = *limit.add_keys();
  added.set_key(key);
  return added;
}

int set_limit(session& context, const limit_settings& told) {
  if (told.name.find(':') != std::string::npos) {
    std::cerr << "warning: a task's --limit NAME:KEY uses the limit NAME; to set one key, use: hivectl limit set NAME "
                 "--key KEY\n";
  }
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  v1::GetLimitRequest wanted;
  wanted.set_name(told.name);
  wanted.set_limit(1);
  const auto before = connection->get_limit(wanted);
  if (!before && before.failure().code != errc::not_found) return fail(context, before.failure());
  v1::Limit limit = before ? before->limit().limit() : v1::Limit{};
  limit.set_name(told.name);
  if (told.is_removed) {
    const auto is_meant = [&](const v1::KeyLimit& one) { return one.key() == told.key; };
    const auto end = std::remove_if(limit.mutable_keys()->begin(), limit.mutable_keys()->end(), is_meant);
    limit.mutable_keys()->erase(end, limit.mutable_keys()->end());
  }
  const auto applied = told.is_removed ? result<void>{}
                       : told.has_key  ? apply(told, key_of(limit, told.key))
                                       : apply(told, limit);
  if (!applied) return fail(applied.failure(), {});
  if (told.total) limit.set_total(*told.total);
  if (!told.reserve_after.empty()) {
    const auto wait_ms = parse_time_option(told.reserve_after, "--reserve-after");
    if (!wait_ms) return fail(wait_ms.failure(), {});
    limit.set_reserve_after_ms(std::max<std::int64_t>(1, *wait_ms));  // 0 stands for the default
  }
  if (const std::string partial = core::warn_of_partial_keys(limit); !partial.empty()) advise("warning: ", partial);
  return print_change(context, connection->set_limit(std::move(limit)), "limit " + told.name + "  set");
}

int delete_limit(session& context, client& connection, const std::string& name) {
  return print_change(context, connection.delete_limit(name), "limit " + name + "  deleted", "hivectl limit list");
}

int list_limits(session& context, client& connection) {
  v1::ListLimitsRequest request;
  request.set_limit(1000);
  const auto all = read_all_names(
      request, [&](const auto& page) { return connection.list_limits(page); },
      [](auto& page) { return page.mutable_limits(); });
  if (!all) return fail(context, all.failure());
  if (!context.out.is_table()) return print_data(context, all->limits());
  table rows{{"NAME", "MAX", "TOTAL", "RATE", "KEYS", "USED", "WAITING"}, {}};
  for (const v1::LimitView& view : all->limits()) {
    const v1::Limit& limit = view.limit();
    rows.rows.push_back({limit.name(), view.is_set() ? number_or_dash(limit.max_running()) : "not set",
                         number_or_dash(limit.total()), text_or_dash(rate_text(limit.rate())),
                         std::to_string(view.keys_in_use()), std::to_string(view.used()),
                         std::to_string(view.waiting())});
  }
  context.out.print(rows);
  return 0;
}

std::string reservation_text(const v1::Reservation& reservation) {
  if (reservation.units() == 0) return {};
  return std::to_string(reservation.units()) + " reserved for " + to_string(task_id{reservation.task_id()});
}

/// `is_used_up`: the total of all its keys.
std::string state_text(const v1::LimitKeyView& view, bool is_used_up) {
  const v1::LimitKey& state = view.state();
  if (state.held_until_unix_ms() > wall_clock_ms()) {
    return "held until " + short_time(state.held_until_unix_ms()) +
           (state.held_by().empty() ? "" : " by " + state.held_by()) +
           (state.hold_text().empty() ? "" : ": " + state.hold_text());
  }
  if (state.opens_unix_ms() > wall_clock_ms()) return "next at " + short_time(state.opens_unix_ms());
  if (state.has_reservation()) return reservation_text(state.reservation());
  if (is_used_up || (view.max_running() != 0 && view.used() >= view.max_running())) return "full";
  return "open";
}

std::string holders_text(const v1::LimitKeyView& view) {
  constexpr int shown_max = 3;
  std::string text;
  for (int i = 0; i < std::min(shown_max, view.holders_size()); ++i)
    text += (i == 0 ? "" : ", ") + to_string(task_id{view.holders(i).task_id()}) +
            (view.holders(i).is_kept() ? " (kept)" : "");
  return text_or_dash(text + (view.holders_size() > shown_max ? ", ..." : ""));
}

int show_limit(session& context, client& connection, const std::string& name) {
  v1::GetLimitRequest request;
  request.set_name(name);
  request.set_limit(1000);
  v1::GetLimitResponse all;
  do {
    const auto page = connection.get_limit(request);
    if (!page) return fail(context, page.failure());
    *all.mutable_limit() = page->limit();
    all.mutable_keys()->MergeFrom(page->keys());
    request.set_after_key(page->next_after_key());
  } while (!request.after_key().empty());
  if (!context.out.is_table()) return print_data(context, all);
  const v1::Limit& limit = all.limit().limit();
  context.out.print_fields(
      {{"name", limit.name()},
       {"set", all.limit().is_set() ? short_time(limit.changed_unix_ms()) +
                                          (limit.changed_by().empty() ? "" : " by " + limit.changed_by())
                                    : "no: tasks are not limited"},
       {"max running", limit.max_running() == 0 ? "" : std::to_string(limit.max_running())},
       {"rate", rate_text(limit.rate())},
       {"reserve after", limit.reserve_after_ms() == 0 ? "" : format_duration_ms(limit.reserve_after_ms())},
       {"reservation", reservation_text(all.limit().total_reservation())},
       {"total",
        limit.total() == 0 ? "" : std::to_string(all.limit().used()) + " of " + std::to_string(limit.total())}});
  if (all.keys().empty()) return 0;
  table rows{{"KEY", "MAX", "RATE", "USED", "WAITING", "STATE", "HELD BY"}, {}};
  const bool is_used_up = limit.total() != 0 && all.limit().used() >= limit.total();
  for (const v1::LimitKeyView& view : all.keys())
    rows.rows.push_back({text_or_dash(view.key()), number_or_dash(view.max_running()),
                         text_or_dash(rate_text(view.rate())), std::to_string(view.used()),
                         std::to_string(view.waiting()), state_text(view, is_used_up), holders_text(view)});
  context.out.print_line("");
  context.out.print(rows);
  return 0;
}

int hold_limit(session& context, const hold_options& told, bool is_released) {
  const auto duration = is_released ? result<std::int64_t>{std::int64_t{0}} : parse_time_option(told.duration, "--for");
  if (!duration) return fail(duration.failure(), {});
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto until = connection->hold_limit(told.name, told.key, milliseconds{*duration}, told.message);
  if (!until) return fail(context, until.failure());
  const std::string what = "limit " + told.name + (told.key.empty() ? "" : ", key " + told.key);
  return print_outcome(context, {{"name", told.name}, {"key", told.key}, {"held_until_unix_ms", *until}},
                       what + (*until == 0 ? "  released" : "  held until " + short_time(*until)));
}

}  // namespace

void add_limit_commands(CLI::App& app, session& context) {
  auto* limits = app.add_subcommand("limit", "Manage concurrency and rate limits.");
  limits->require_subcommand(1);

  auto* set = limits->add_subcommand("set", "Create or update a limit. Omitted settings keep their values.");
  auto told = std::make_shared<limit_settings>();
  add_settings(*set, *told, "Concurrency limit per key, in units; 0 for unlimited");
  auto* key = set->add_option("--key", told->key, "Override the limit's settings for this key only");
  set->add_option("--total", told->total, "Concurrency limit across all keys, in units; 0 for unlimited")
      ->excludes(key)
      ->check(CLI::Range(0U, 4'000'000'000U));
  set->add_option("--reserve-after", told->reserve_after,
                  "How long smaller requests may overtake a task before freed units are reserved for it (default 10s)")
      ->excludes(key);
  set->add_flag("--remove", told->is_removed, "Remove the override for --key")->needs(key);
  set->callback([&context, told, key] {
    told->has_key = key->count() > 0;
    context.action = [&context, told] { return set_limit(context, *told); };
  });

  auto* list = limits->add_subcommand("list", "List limits with their usage and waiting tasks.");
  on_chosen(*list, context, list_limits);
  add_named(*limits, context, "show", "Show a limit, its keys and the tasks that hold them.", show_limit);

  for (const bool is_released : {false, true}) {
    auto* hold = limits->add_subcommand(
        is_released ? "release" : "hold",
        is_released ? "Release a hold on a limit's key."
                    : "Temporarily stop tasks that use a limit's key, for example after \"429 Too Many Requests\".");
    auto what = std::make_shared<hold_options>();
    hold->add_option("name", what->name, "Limit name")->required();
    hold->add_option("key", what->key, "Key (default: the empty key)");
    if (!is_released) hold->add_option("--for", what->duration, "Duration of the hold, such as 30s")->required();
    hold->add_option("--message", what->message, "Reason, shown with the hold");
    hold->callback([&context, what, is_released] {
      context.action = [&context, what, is_released] { return hold_limit(context, *what, is_released); };
    });
  }
  add_named(*limits, context, "delete", "Delete a limit. Its tasks are no longer limited.", delete_limit);
}

}  // namespace hive::hivectl
