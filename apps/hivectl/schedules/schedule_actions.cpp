#include "apps/hivectl/schedules/schedule_actions.hpp"

#include <algorithm>
#include <iostream>

#include "apps/hivectl/arguments/word_argument.hpp"
#include "apps/hivectl/definitions/definition_arguments.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/scope_text.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "base/duration.hpp"
#include "base/time_text.hpp"
#include "core/cron/calendar.hpp"
#include "wire/schema/json_fields.hpp"

namespace hive::hivectl {
namespace {

constexpr std::uint32_t shown_times = 5;

std::string word_of(int value, const google::protobuf::EnumDescriptor& known) {
  const auto* const found = known.FindValueByNumber(std::max(value, 1));  // 0 is the default, the first
  return found == nullptr ? std::to_string(value) : schema::enum_word(*found);
}

result<void> set_times(const schedule_time_options& options, v1::ScheduleSpec& spec) {
  if (!options.cron.empty() && !options.every.empty())
    return error{errc::invalid_argument, "give either --cron or --every", "--every"};
  if (!options.cron.empty()) {
    spec.mutable_cron()->Assign(options.cron.begin(), options.cron.end());
    spec.clear_every_ms();
    spec.clear_offset_ms();
  }
  if (!options.every.empty()) {
    const auto every = parse_time_option(options.every, "--every");
    if (!every) return every.failure();
    spec.set_every_ms(*every);
    spec.clear_cron();
    spec.clear_time_zone();
  }
  if (!options.time_zone.empty()) spec.set_time_zone(options.time_zone);
  if (!options.offset.empty()) {
    const auto offset = parse_duration_option(options.offset, "--offset");
    if (!offset) return offset.failure();
    spec.set_offset_ms(*offset);
  }
  if (options.until.empty()) return {};
  if (options.until == "none" || options.until == "never") {
    spec.clear_end_unix_ms();
    return {};
  }
  const auto until = parse_time(options.until);
  if (!until) return error{errc::invalid_argument, until.failure().message, "--until"};
  spec.set_end_unix_ms(*until);
  return {};
}

result<void> set_policies(const set_schedule_options& options, v1::ScheduleSpec& spec) {
  if (!options.overlap.empty())
    spec.set_overlap(parse_word<v1::OverlapPolicy>(options.overlap, *v1::OverlapPolicy_descriptor()));
  if (!options.catch_up.empty())
    spec.set_catch_up(parse_word<v1::CatchUp>(options.catch_up, *v1::CatchUp_descriptor()));
  if (!options.catch_up_window.empty()) {
    const auto window = parse_time_option(options.catch_up_window, "--catch-up-window");
    if (!window) return window.failure();
    spec.set_catch_up_window_ms(*window);
  }
  if (!options.jitter.empty()) {
    const auto jitter = parse_duration_option(options.jitter, "--jitter");
    if (!jitter) return jitter.failure();
    spec.set_jitter_ms(*jitter);
  }
  if (options.catch_up_max != 0) spec.set_catch_up_max(options.catch_up_max);
  if (options.firings_max) spec.set_max_firings(*options.firings_max);
  return {};
}

/// A CronWorkflow also gives times and policies, which the options then override.
result<void> set_plan(const set_schedule_options& options, local_files& files, v1::ScheduleSpec& spec,
                      std::vector<v1::Limit>& locks) {
  if (options.has_task_options)
    return error{errc::invalid_argument, "cannot be combined with a command or task options", "--plan"};
  v1::ScheduleSpec imported;
  auto source = read_plan_source(options.plan_file, options.source, files, &imported);
  if (!source) return source.failure();
  print_plan_warnings(source->plan, options.source);
  if (auto set = set_plan_arguments(options.parameters, files, source->plan); !set) return set;
  if (auto checked = files.check_links(source->plan); !checked) return checked;
  if (!imported.cron().empty()) {
    spec.clear_cron();
    spec.clear_time_zone();
    spec.clear_every_ms();
    spec.clear_offset_ms();
    spec.MergeFrom(imported);
  }
  *spec.mutable_plan() = source->plan.document();
  spec.clear_task();
  spec.clear_definition();
  locks = std::move(source->locks);
  return {};
}

result<void> set_task(const set_schedule_options& options, v1::ScheduleSpec& spec) {
  if (!options.parameters.empty()) {
    return error{errc::invalid_argument, "applies only to a plan: add --plan or --definition",
                 options.parameters.values.empty() ? "--params-file" : "--param"};
  }
  if (!options.has_task_options && (spec.has_task() || spec.has_plan() || spec.has_definition())) return {};
  auto task = make_spec(options.task);
  if (!task) return task.failure();
  *spec.mutable_task() = *std::move(task);
  spec.clear_plan();
  spec.clear_definition();
  return {};
}

result<void> set_definition(client& connection, const set_schedule_options& options, local_files& files,
                            v1::ScheduleSpec& spec) {
  if (options.definition.empty()) return {};
  if (options.has_task_options || !options.plan_file.empty())
    return error{errc::invalid_argument, "cannot be combined with --plan, a command or task options", "--definition"};
  auto call = read_definition_call(connection, options.definition, options.parameters, files);
  if (!call) return call.failure();
  *spec.mutable_definition() = *std::move(call);
  spec.clear_task();
  spec.clear_plan();
  return {};
}

result<void> set_all(const set_schedule_options& options, local_files& files, v1::ScheduleSpec& spec,
                     std::vector<v1::Limit>& locks) {
  spec.set_name(options.name);
  if (options.definition.empty()) {
    if (auto set = options.plan_file.empty() ? set_task(options, spec) : set_plan(options, files, spec, locks); !set)
      return set;
  }
  if (auto set = set_times(options.times, spec); !set) return set;
  return set_policies(options, spec);
}

/// "30 2 * * MON-FRI; @monthly Europe/Berlin", "every 10m".
std::string describe_times(const v1::ScheduleSpec& spec) {
  if (spec.every_ms() != 0) {
    return "every " + format_duration_ms(spec.every_ms()) +
           (spec.offset_ms() == 0 ? "" : " + " + format_duration_ms(spec.offset_ms()));
  }
  std::string text;
  for (const std::string& line : spec.cron()) text += (text.empty() ? "" : "; ") + line;
  if (text.starts_with("CRON_TZ=") || text.starts_with("TZ=")) return text;
  return text + " " + (spec.time_zone().empty() ? "UTC" : spec.time_zone());
}

std::string describe_work(const v1::ScheduleSpec& spec) {
  if (spec.has_definition())
    return "definition " + versioned_name(spec.definition().name(), spec.definition().version());
  if (spec.has_plan()) return "plan " + spec.plan().name();
  return spec.task().title().empty() ? "task " + spec.task().type() : spec.task().title();
}

std::string describe_state(const v1::ScheduleStatus& status) {
  if (status.is_paused()) return "paused";
  if (status.next_fire_unix_ms() == 0) return "ended";
  return "active";
}

std::string in_time(std::int64_t unix_ms) {
  return unix_ms == 0 ? "-" : "in " + elapsed(wall_clock_ms(), std::max(unix_ms, wall_clock_ms() + 1));
}

void print_times(const session& context, const google::protobuf::RepeatedPtrField<v1::ScheduleTime>& times) {
  for (const v1::ScheduleTime& time : times) context.out.print_line(time.local() + "  " + in_time(time.unix_ms()));
}

void advise_of_schedule(const v1::ScheduleSpec& spec, std::string_view prefix, const std::string& text) {
  spec.has_task() ? advise(prefix, text) : advise_of_plan(prefix, text);
}

/// "next 2027-03-28T03:00:00+02:00  in 3h"; what will surprise goes to stderr.
void print_set(const session& context, const v1::SetScheduleResponse& made, bool is_dry_run) {
  const std::string next = made.next().empty()
                               ? describe_state(made.schedule().status())
                               : "next " + made.next(0).local() + "  " + in_time(made.next(0).unix_ms());
  context.out.print_line(one_line(made.schedule().spec().name()) + "  " + next +
                         (is_dry_run ? "  (valid; nothing was changed)" : ""));
  if (is_dry_run) print_times(context, made.next());
  for (int i = 0; const std::string& note : made.notes()) {
    const auto kind = warning_code_of(made, i++).kind();
    if (kind == v1::WarningCode::KIND_DOCUMENT) continue;  // it was printed when the plan file was read
    if (kind == v1::WarningCode::KIND_DROPPED_SETTINGS) {
      advise_of_schedule(made.schedule().spec(), "note: ", note);
    } else {
      std::cerr << (kind == v1::WarningCode::KIND_RESOURCES ? "warning: " : "note: ") << one_line(note) << "\n";
    }
  }
}

/// What is wrong with a request, told by the option that said it.
error by_option(error failure) {
  constexpr std::pair<std::string_view, const char*> options[] = {{"spec.cron", "--cron"},
                                                                  {"spec.time_zone", "--time-zone"},
                                                                  {"spec.every_ms", "--every"},
                                                                  {"spec.offset_ms", "--offset"},
                                                                  {"spec.end_unix_ms", "--until"},
                                                                  {"spec.catch_up_max", "--catch-up-max"},
                                                                  {"spec.catch_up_window", "--catch-up-window"},
                                                                  {"spec.jitter", "--jitter"},
                                                                  {"spec.name", "name"}};
  for (const auto& [field, option] : options) {
    if (failure.field.starts_with(field)) failure.field = option;
  }
  return failure;
}

/// Scripts read a run's retry policy and timeouts from the spec, so it shows them with all defaults.
/// Only for printing: a spec that is set with these values no longer follows its queue.
void show_defaults(v1::Schedule& schedule) {
  const v1::ScheduleStatus& status = schedule.status();
  if (status.has_run_retry()) *schedule.mutable_spec()->mutable_task()->mutable_retry() = status.run_retry();
  if (status.has_run_timeouts()) *schedule.mutable_spec()->mutable_task()->mutable_timeouts() = status.run_timeouts();
}

/// Prints a schedule after a change: a word for people, or all of it.
template <class Response>
int print_change(const session& context, const result<Response>& changed, const std::string& word) {
  if (!changed) return fail(context, changed.failure());
  const v1::Schedule& schedule = changed->schedule();
  return print_outcome(context, schedule, one_line(schedule.spec().name()) + "  " + word);
}

void print_firings(const session& context, const v1::ScheduleStatus& status) {
  table rows{{"TIME", "TASK", "STATE", "REASON"}, {}};
  for (const v1::ScheduleFiring& waiting : status.waiting())
    rows.rows.push_back({short_time(waiting.fire_unix_ms()), "-", "waits", "the previous run has not finished"});
  for (int i = status.recent_size() - 1; i >= 0; --i) {
    const v1::ScheduleFiring& one = status.recent(i);
    const bool is_skipped = one.skipped() != 0;
    const std::string state = one.state() == v1::TASK_STATE_UNSPECIFIED ? "purged" : name_of(one.state());
    rows.rows.push_back(
        {short_time(one.fire_unix_ms()), is_skipped ? "-" : to_string(task_id{one.task_id()}),
         is_skipped ? "skipped" + (one.skipped() > 1 ? " " + std::to_string(one.skipped()) : "") : state,
         one_line(one.message())});
  }
  if (rows.rows.empty()) return;
  context.out.print_line("");
  context.out.print(rows);
}

/// A time without a zone is in UTC. Warns if that is another day for the schedule, or selects other runs.
void warn_of_missing_zone(const cron::calendar& times, const char* option, const std::string& text,
                          std::int64_t unix_ms) {
  constexpr std::size_t date_length = 10;
  const bool has_zone = text.size() > date_length && !parse_time(text + "Z");
  if (has_zone) return;
  const cron::time_zone& zone = times.zone();
  const std::int64_t local_unix_ms = zone.first_moment(unix_ms / 1'000) * 1'000 + unix_ms % 1'000;
  const bool is_same_day = zone.text_of(unix_ms).starts_with(text.substr(0, date_length));
  if (is_same_day && times.next(unix_ms - 1) == times.next(local_unix_ms - 1)) return;
  std::cerr << "warning: " << option << " " << text << " is in UTC, which is " << zone.text_of(unix_ms)
            << " in the schedule's time zone; for its local time, write " << zone.text_of(local_unix_ms) << "\n";
}

/// Gives the time of each run in `fired` as advice, and prints any warnings about the range.
void report_backfill(client& connection, const trigger_schedule_options& options,
                     const v1::TriggerScheduleRequest& request, const v1::TriggerScheduleResponse& fired) {
  const auto found = connection.get_schedule(options.name);
  const auto times = found ? cron::calendar::make(found->schedule().spec()) : result<cron::calendar>{found.failure()};
  if (!times) {
    if (!fired.task_ids().empty()) advise("warning: ", "cannot show the times of the runs: " + times.failure().message);
    return;
  }
  auto at = times->next(request.from_unix_ms() - 1);
  for (int i = 0; at && i < fired.task_ids_size(); ++i, at = times->next(*at))
    advise_of_schedule(found->schedule().spec(), "",
                       to_string(task_id{fired.task_ids(i)}) + " runs for " + times->zone().text_of(*at));
  warn_of_missing_zone(*times, "--from", options.from, request.from_unix_ms());
  warn_of_missing_zone(*times, "--to", options.to, request.to_unix_ms());
}

}  // namespace

int set_schedule(session& context, const set_schedule_options& options) {
  std::vector<v1::Limit> locks;
  v1::SetScheduleRequest request;
  request.set_is_new(options.is_new);
  request.set_is_dry_run(options.is_dry_run);
  local_files files{options.parameters.follows_links};
  if (options.is_new) {  // what is wrong here needs no node
    if (const auto set = set_all(options, files, *request.mutable_spec(), locks); !set)
      return fail(context, set.failure());
  }
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  if (!options.is_new) {
    auto known = connection->get_schedule(options.name);
    if (!known) return fail(context, known.failure());
    request.mutable_spec()->Swap(known->mutable_schedule()->mutable_spec());
    request.set_expected_revision(known->schedule().revision());
    if (const auto set = set_all(options, files, *request.mutable_spec(), locks); !set)
      return fail(context, set.failure());
  }
  if (const auto set = set_definition(*connection, options, files, *request.mutable_spec()); !set)
    return fail(context, set.failure());
  if (const auto sent = options.is_dry_run ? result<void>{} : files.upload(*connection); !sent)
    return fail(context, sent.failure());
  if (options.is_dry_run) locks.clear();
  if (const auto provided = provide_locks(*connection, locks); !provided) return fail(context, provided.failure());
  auto made = connection->set_schedule(std::move(request));
  if (!made && made.failure().code == errc::already_exists)
    return fail(made.failure(), "use hivectl schedule update " + options.name + " to change it");
  if (!made) return fail(context, by_option(made.failure()));
  if (context.out.is_table()) {
    print_set(context, *made, options.is_dry_run);
  } else {
    show_defaults(*made->mutable_schedule());
    context.out.print(*made);
  }
  return 0;
}

int show_schedule(session& context, client& connection, const std::string& name) {
  auto found = connection.get_schedule(name, shown_times);
  if (!found) return fail(context, found.failure());
  if (!context.out.is_table()) {
    show_defaults(*found->mutable_schedule());
    context.out.print(*found);
    return 0;
  }
  const v1::ScheduleSpec& spec = found->schedule().spec();
  const v1::ScheduleStatus& status = found->schedule().status();
  const auto duration = [](std::int64_t ms) { return ms == 0 ? "" : format_duration_ms(ms); };
  context.out.print_fields({
      {"name", spec.name()},
      {"when", describe_times(spec)},
      {"makes", describe_work(spec)},
      {"state", describe_state(status)},
      {"paused",
       status.is_paused() ? status.pause_text() + (status.paused_by().empty() ? "" : " by " + status.paused_by()) : ""},
      {"overlap", word_of(spec.overlap(), *v1::OverlapPolicy_descriptor())},
      {"catch up",
       spec.catch_up() == v1::CATCH_UP_UNSPECIFIED ? "last" : word_of(spec.catch_up(), *v1::CatchUp_descriptor())},
      {"jitter", duration(spec.jitter_ms())},
      {"until", spec.end_unix_ms() == 0 ? "" : format_time(spec.end_unix_ms())},
      {"fired",
       std::to_string(status.firings()) + (spec.max_firings() == 0 ? "" : " of " + std::to_string(spec.max_firings()))},
      {"skipped", std::to_string(status.skipped())},
      {"last run", name_of(status.last_finished().state())},
      {"running", status.under_way() == 0 ? "" : std::to_string(status.under_way())},
      {"backfill", status.backfill_waiting() == 0 ? "" : std::to_string(status.backfill_waiting()) + " waiting"},
      {"created", short_time(status.created_unix_ms())},
      {"by", status.created_by()},
      {"scope", scope_text(status)},
  });
  if (!found->next().empty()) {
    context.out.print_line("");
    context.out.print_line("next:");
    print_times(context, found->next());
  }
  print_firings(context, status);
  return 0;
}

int list_schedules(session& context, client& connection, std::uint32_t limit) {
  constexpr std::uint32_t page_max = 1000;
  v1::ListSchedulesResponse all;
  v1::ListSchedulesRequest request;
  while (static_cast<std::uint32_t>(all.schedules_size()) < limit) {
    request.set_limit(std::min(page_max, limit - static_cast<std::uint32_t>(all.schedules_size())));
    const auto page = connection.list_schedules(request);
    if (!page) return fail(context, page.failure());
    all.mutable_schedules()->MergeFrom(page->schedules());
    all.set_next_after_name(page->next_after_name());
    if (page->next_after_name().empty()) break;
    request.set_after_name(page->next_after_name());
  }
  if (!context.out.is_table()) {
    for (v1::Schedule& schedule : *all.mutable_schedules()) show_defaults(schedule);
    context.out.print(all);
    return 0;
  }
  table rows{{"NAME", "STATE", "NEXT", "WHEN", "CREATES", "FIRED", "SKIPPED", "RUNNING"}, {}};
  for (const v1::Schedule& schedule : all.schedules()) {
    const v1::ScheduleStatus& status = schedule.status();
    rows.rows.push_back({schedule.spec().name(), describe_state(status), in_time(status.next_fire_unix_ms()),
                         describe_times(schedule.spec()), describe_work(schedule.spec()),
                         std::to_string(status.firings()), std::to_string(status.skipped()),
                         std::to_string(status.under_way())});
  }
  context.out.print(rows);
  if (!all.next_after_name().empty()) std::cerr << "more schedules exist: raise --limit (now " << limit << ")\n";
  return 0;
}

int pause_schedule(session& context, client& connection, const std::string& name, const std::string& message) {
  return print_change(context, connection.pause_schedule(name, message), "paused");
}

int resume_schedule(session& context, client& connection, const std::string& name) {
  const auto resumed = connection.resume_schedule(name);
  const std::int64_t next = resumed ? resumed->schedule().status().next_fire_unix_ms() : 0;
  return print_change(context, resumed, next == 0 ? "ended" : "next " + in_time(next));
}

int delete_schedule(session& context, client& connection, const std::string& name) {
  return print_change(context, connection.delete_schedule(name), "deleted; its tasks and plans are kept");
}

int trigger_schedule(session& context, const trigger_schedule_options& options) {
  v1::TriggerScheduleRequest request;
  request.set_name(options.name);
  if (!options.from.empty()) {
    const auto from = parse_time(options.from);
    if (!from) return fail(context, {errc::invalid_argument, from.failure().message, "--from"});
    const auto to = parse_time(options.to);
    if (!to) return fail(context, {errc::invalid_argument, to.failure().message, "--to"});
    request.set_from_unix_ms(*from);
    request.set_to_unix_ms(*to);
  }
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto fired = connection->trigger_schedule(request);
  // The time zone can also be why the node has refused the range.
  if (!options.from.empty() && (fired || fired.failure().code == errc::invalid_argument))
    report_backfill(*connection, options, request, fired ? *fired : v1::TriggerScheduleResponse{});
  if (!fired) return fail(context, fired.failure());
  if (!context.out.is_table()) return print_data(context, *fired);
  for (const std::uint64_t id : fired->task_ids()) context.out.print_line(to_string(task_id{id}));
  return 0;
}

int print_next_times(session& context, const next_times_options& options) {
  v1::SetScheduleResponse answer;
  if (!options.name.empty()) {
    const auto connection = context.connection();
    if (!connection) return context.failed_status;
    auto found = connection->get_schedule(options.name, options.count);
    if (!found) return fail(context, found.failure());
    answer.mutable_next()->Swap(found->mutable_next());
    if (answer.next().empty()) std::cerr << "the schedule is " << describe_state(found->schedule().status()) << "\n";
  } else {
    v1::ScheduleSpec spec;
    if (const auto set = set_times(options.times, spec); !set) return fail(context, set.failure());
    const auto times = cron::calendar::make(spec);
    if (!times)
      return fail(context, by_option({times.failure().code, times.failure().message, "spec." + times.failure().field}));
    for (auto at = times->next(wall_clock_ms()); at && static_cast<std::uint32_t>(answer.next_size()) < options.count;
         at = times->next(*at)) {
      v1::ScheduleTime& next = *answer.add_next();
      next.set_unix_ms(*at);
      next.set_local(times->zone().text_of(*at));
    }
    for (auto& note : times->surprises(wall_clock_ms())) answer.add_notes(std::move(note));
  }
  if (!context.out.is_table()) return print_data(context, answer);
  print_times(context, answer.next());
  for (const std::string& note : answer.notes()) std::cerr << "note: " << one_line(note) << "\n";
  return 0;
}

}  // namespace hive::hivectl
