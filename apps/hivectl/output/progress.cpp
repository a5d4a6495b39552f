#include "apps/hivectl/output/progress.hpp"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <set>
#include <thread>
#include <utility>

#include "apps/hivectl/output/questions.hpp"
#include "apps/hivectl/output/scope_text.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/output/text_width.hpp"
#include "apps/hivectl/tasks/task_sets.hpp"
#include "base/duration.hpp"
#include "base/text.hpp"

namespace hive::hivectl {
namespace {

using clock = std::chrono::steady_clock;

// The node answers from memory-mapped tables in microseconds; a person does not see more than a few frames a second.
constexpr std::chrono::milliseconds first_interval{20};
constexpr std::chrono::milliseconds longest_interval{250};
constexpr std::size_t running_steps_shown_max = 8;
constexpr std::uint32_t steps_page = 1000;
constexpr std::size_t bar_width_max = 30;
constexpr std::size_t bar_width_min = 5;

/// Lines on stderr. On a terminal the next call draws over them; elsewhere only a changed first line is printed.
class display {
 public:
  explicit display(bool is_shown) : is_shown_(is_shown), is_terminal_(::isatty(STDERR_FILENO) == 1) {}

  [[nodiscard]] bool is_live() const { return is_shown_ && is_terminal_; }

  /// `headline` may end in a part that changes all the time (`clock_text`), which does not count as a change.
  void draw(const std::string& headline, const std::string& clock_text, const std::vector<std::string>& more) {
    if (!is_shown_) return;
    if (!is_terminal_) {
      if (headline != last_) std::cerr << headline << clock_text << std::endl;
      last_ = headline;
      return;
    }
    std::string text;
    if (lines_drawn_ > 0) text += "\x1b[" + std::to_string(lines_drawn_) + "A";
    text += "\r\x1b[J" + cut(headline + clock_text) + "\n";
    for (const std::string& line : more) text += cut(line) + "\n";
    lines_drawn_ = 1 + more.size();
    std::cerr << text << std::flush;
  }

  /// How wide a bar fits into a line beside `letters` others.
  [[nodiscard]] std::size_t bar_width(std::size_t letters) const {
    if (!is_terminal_) return bar_width_max;
    const std::size_t room = columns() > letters ? columns() - letters : 0;
    return std::clamp(room, bar_width_min, bar_width_max);
  }

 private:
  static std::size_t columns() {
    winsize size{};
    const bool is_known = ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
    return is_known ? size.ws_col : 80;
  }

  /// A line that wraps would break the count of lines to go up.
  static std::string cut(const std::string& line) { return std::string{cut_to_width(one_line(line), columns() - 1)}; }

  bool is_shown_;
  bool is_terminal_;
  std::string last_;
  std::size_t lines_drawn_ = 0;
};

/// Polls less and less often; false when the limit is over.
class pace {
 public:
  explicit pace(std::int64_t limit_ms) {
    if (limit_ms > 0) end_ = clock::now() + std::chrono::milliseconds{limit_ms};
  }
  bool wait() {
    if (clock::now() >= end_) return false;
    std::this_thread::sleep_for(interval_);
    interval_ = std::min(interval_ * 3 / 2, longest_interval);
    return true;
  }

 private:
  clock::time_point end_ = clock::time_point::max();
  std::chrono::milliseconds interval_ = first_interval;
};

error limit_is_over(const std::string& what) {
  return {errc::deadline_exceeded, what + " has not finished yet; it continues, and you can wait for it again",
          "--for"};
}

std::uint32_t count_of(const v1::Plan& plan, v1::TaskState state) {
  return state < plan.steps_by_state_size() ? plan.steps_by_state(state) : 0;
}

/// What runs now, and what somebody is asked for.
std::vector<std::string> running_steps(client& connection, plan_id id) {
  std::vector<std::string> lines;
  const auto status = connection.get_execution_plan_status(id, true, 0, steps_page);
  if (!status) return lines;
  for (const v1::StepView& step : status->steps()) {
    const bool is_asked = step.reason() == v1::REASON_WAITS_FOR_APPROVAL;
    if (step.state() != v1::TASK_STATE_RUNNING && !is_asked) continue;
    if (lines.size() == running_steps_shown_max) {
      lines.emplace_back("  ...");
      break;
    }
    if (is_asked) {
      lines.push_back("  " + describe_question(id, task_id{step.task_id()}, step.name(), step.title()));
      continue;
    }
    std::string line = "  " + step.name() + "  " + elapsed(step.started_unix_ms());
    if (step.has_items()) line += "  " + describe_items(step.items());
    if (step.progress_ppm() > 0) line += "  " + std::to_string(step.progress_ppm() / 10'000) + "%";
    lines.push_back(line);
  }
  return lines;
}

/// Why a task waits is news; that a running one is executed is not.
bool is_waiting(v1::TaskState state) {
  return state == v1::TASK_STATE_SCHEDULED || state == v1::TASK_STATE_BLOCKED || state == v1::TASK_STATE_QUEUED;
}

std::string task_headline(const v1::Task& task) {
  const v1::TaskStatus& status = task.status();
  std::string line = to_string(task_id{task.id()}) + "  " + name_of(status.state());
  if (is_waiting(status.state()) && status.reason() != v1::REASON_UNSPECIFIED)
    line += " (" + name_of(status.reason()) + ")";
  if (status.attempt() > 1) line += "  attempt " + std::to_string(status.attempt());
  if (task.has_items() && task.items().total() > 0) {
    const v1::ItemCounts& items = task.items();
    const double over = items.completed() + items.failed() + items.canceled() + items.skipped();
    line += "  " + progress_bar(over / items.total(), bar_width_max) + " " + describe_items(items);
  } else if (status.progress_ppm() > 0) {
    line += "  " + progress_bar(status.progress_ppm() / 1e6, bar_width_max) + " " +
            std::to_string(status.progress_ppm() / 10'000) + "%";
  }
  if (!status.progress_message().empty()) line += "  " + status.progress_message();
  return line;
}

/// "2 steps, 1 item"; empty if nothing came from the cache.
std::string describe_cached(const v1::PlanStatus& status) {
  std::string text;
  const auto add = [&text](std::uint64_t count, const char* noun) {
    if (count != 0) text += (text.empty() ? "" : ", ") + std::to_string(count) + noun + (count == 1 ? "" : "s");
  };
  add(status.steps_cached(), " step");
  add(status.items_cached(), " item");
  return text;
}

/// The lines "2 ran, 4 cached" and "t1, t2", which names the items that ran.
std::pair<std::string, std::string> describe_work_done(const v1::GetPlanStatusResponse& answer) {
  constexpr std::size_t names_max = 10;
  std::uint64_t ran = 0;
  std::uint64_t cached = 0;
  std::uint64_t reused = 0;
  std::uint64_t failed = 0;
  std::set<std::string> names;
  for (const v1::WorkCount& one : answer.work()) {
    ran += one.ran();
    cached += one.cached();
    reused += one.reused();
    failed += one.failed();
    if (one.ran() + one.failed() != 0 && !one.item_name().empty()) names.insert(one.item_name());
  }
  if (answer.work().empty()) return {};
  const auto if_some = [](std::uint64_t count, const char* word) {
    return count == 0 ? "" : ", " + std::to_string(count) + word;
  };
  return {(answer.is_work_partial() ? "at least " : "") + std::to_string(ran) + " ran" + if_some(cached, " cached") +
              if_some(reused, " reused") + if_some(failed, " failed"),
          join_first(names, names_max)};
}

/// The chain that took longest so far, with a mark for what is left out between its first and its latest steps.
std::string describe_path(const v1::Plan& plan) {
  constexpr int first_max = 3;
  constexpr int last_max = 9;
  const auto& names = plan.critical_path();
  const bool is_cut = plan.critical_path_omitted() > 0;
  const int first = is_cut ? 0 : std::min(names.size(), first_max);  // of what begins elsewhere no beginning is shown
  const int last = std::max(first, names.size() - last_max);
  std::string path;
  const auto add = [&](const std::string& text) { path += (path.empty() ? "" : " -> ") + text; };
  for (int i = 0; i < first; ++i) add(names[i]);
  const auto omitted = static_cast<std::uint32_t>(last - first) + plan.critical_path_omitted();
  if (omitted > 0) add("... " + std::to_string(omitted) + (omitted == 1 ? " step" : " steps") + " ...");
  for (int i = last; i < names.size(); ++i) add(names[i]);
  return path;
}

}  // namespace

void print_cache_warnings(const google::protobuf::RepeatedPtrField<v1::CacheWarning>& warnings) {
  for (const v1::CacheWarning& warning : warnings) std::cerr << "warning: " << one_line(warning.message()) << "\n";
}

v1::GetPlanStatusResponse read_work(client& connection, plan_id id) {
  v1::GetPlanStatusRequest request;
  request.set_plan_id(id.value);
  request.set_with_work(true);
  auto answer = connection.get_execution_plan_status(request);
  return answer ? *std::move(answer) : v1::GetPlanStatusResponse{};
}

void print_plan(const output& out, client& connection, const v1::Plan& plan) {
  print_cache_warnings(plan.status().cache_warnings());
  if (!out.is_table()) {
    out.print(plan);
    return;
  }
  const std::string path = describe_path(plan);
  const v1::PlanStatus& status = plan.status();
  const auto [work, items_run] = describe_work_done(
      status.finished_unix_ms() > 0 ? read_work(connection, plan_id{plan.id()}) : v1::GetPlanStatusResponse{});
  out.print_fields(
      {{"id", to_string(task_id{plan.id()})},
       {"name", plan.spec().name()},
       {"definition", plan.spec().definition().empty()
                          ? ""
                          : plan.spec().definition() + "@" + std::to_string(plan.spec().definition_version())},
       {"description", plan.spec().description()},
       {"state", name_of(status.state())},
       {"reason", status.reason_text()},
       {"steps", describe_counts(plan)},
       {"cached", describe_cached(status)},
       {"work", work},
       {"ran for", items_run},
       {"policy", plan.spec().failure_policy() == v1::FAILURE_POLICY_CONTINUE ? "continue" : "fail_fast"},
       {"created", short_time(status.created_unix_ms())},
       {"by", status.created_by()},
       {"scope", scope_text(plan.spec())},
       {"finished", status.finished_unix_ms() > 0 ? short_time(status.finished_unix_ms()) : ""},
       {"took", elapsed(status.created_unix_ms(), status.finished_unix_ms())},
       {"critical path", status.critical_path_ms() > 0 || !path.empty()
                             ? format_duration_ms(status.critical_path_ms()) + "  " + path
                             : ""}});
}

std::string progress_bar(double share, std::size_t width) {
  const auto filled = static_cast<std::size_t>(std::clamp(share, 0.0, 1.0) * static_cast<double>(width));
  return "[" + std::string(filled, '#') + std::string(width - filled, '.') + "]";
}

std::string describe_items(const v1::ItemCounts& items) {
  std::string text = std::to_string(items.completed()) + " of " + std::to_string(items.total()) + " done";
  const auto add = [&text](std::uint32_t count, const char* what) {
    if (count > 0) text += ", " + std::to_string(count) + " " + what;
  };
  add(items.cached(), "cached");
  add(items.failed(), "failed");
  add(items.canceled(), "canceled");
  add(items.skipped(), "skipped");
  add(items.under_way(), "in progress");
  return text;
}

std::string describe_counts(const v1::Plan& plan) {
  std::string text =
      std::to_string(plan.status().steps_final()) + "/" + std::to_string(plan.spec().step_count()) + " steps";
  constexpr v1::TaskState shown[] = {v1::TASK_STATE_RUNNING,   v1::TASK_STATE_LEASED, v1::TASK_STATE_QUEUED,
                                     v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_FAILED, v1::TASK_STATE_CANCELED,
                                     v1::TASK_STATE_SKIPPED};
  for (const v1::TaskState state : shown) {
    if (const auto count = count_of(plan, state); count > 0)
      text += ", " + std::to_string(count) + " " + name_of(state);
  }
  return text;
}

result<v1::Task> watch_task(client& connection, task_id id, std::int64_t limit_ms, bool is_shown) {
  display screen{is_shown};
  pace next{limit_ms};
  for (;;) {
    auto task = connection.get_task(id, {false, false});
    if (!task) return task;
    screen.draw(task_headline(*task),
                "  " + elapsed(task->status().created_unix_ms(), task->status().finished_unix_ms()), {});
    if (is_final(task->status().state())) return connection.get_task(id);
    if (!next.wait()) return limit_is_over(to_string(id));
  }
}

result<v1::Plan> watch_plan(client& connection, plan_id id, std::int64_t limit_ms, bool is_shown) {
  display screen{is_shown};
  question_notices questions;
  pace next{limit_ms};
  for (;;) {
    const auto status = connection.get_execution_plan_status(id, false);
    if (!status) return status.failure();
    const v1::Plan& plan = status->plan();
    const double share =
        plan.spec().step_count() == 0 ? 0 : double(plan.status().steps_final()) / plan.spec().step_count();
    const std::string who = to_string(id) + "  " + name_of(plan.status().state()) + "  ";
    const std::string counts = " " + describe_counts(plan);
    const std::string took = "  " + elapsed(plan.status().created_unix_ms(), plan.status().finished_unix_ms());
    constexpr std::size_t brackets_and_margin = 4;
    const std::size_t width = screen.bar_width(width_of(who + counts + took) + brackets_and_margin);
    const bool is_over = is_final(plan.status().state());
    screen.draw(who + progress_bar(share, width) + counts, took,
                screen.is_live() && !is_over ? running_steps(connection, id) : std::vector<std::string>{});
    if (is_over) return plan;
    if (!screen.is_live()) questions.tell(connection, plan);
    if (!next.wait()) return limit_is_over(to_string(id));
  }
}

result<v1::BulkChange> watch_bulk_change(client& connection, const v1::BulkChange& started) {
  display screen{true};
  pace next{0};
  for (result<v1::BulkChange> change = started;; change = connection.get_bulk_change(started.id())) {
    if (!change || change->ended_unix_ms() != 0) return change;
    if (screen.is_live())
      screen.draw(describe(*change) + ", " + std::to_string(change->looked_at()) +
                      " tasks scanned; hivectl bulk stop " + std::to_string(change->id()) + " stops it",
                  "  " + elapsed(change->created_unix_ms()), {});
    next.wait();
  }
}

}  // namespace hive::hivectl
