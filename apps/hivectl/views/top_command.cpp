#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <iostream>
#include <string_view>

#include "apps/hivectl/session.hpp"
#include "apps/hivectl/views/report.hpp"
#include "apps/hivectl/views/top_view.hpp"
#include "base/duration.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

constexpr std::uint32_t periods_asked = 25;
constexpr std::uint32_t rows_max = 100;
constexpr std::int64_t hour_ms = 3'600'000;
constexpr std::int64_t interval_ms_min = 100;
constexpr std::int64_t top_period_ms_min = 60'000;
constexpr std::int64_t top_period_ms_max = 12 * hour_ms;

termios terminal_before{};

/// Calls nothing that a signal's handler may not call.
void leave_screen() {
  constexpr std::string_view text = "\x1b[?25h\x1b[?1049l";
  [[maybe_unused]] const auto written = ::write(STDOUT_FILENO, text.data(), text.size());
  ::tcsetattr(STDIN_FILENO, TCSANOW, &terminal_before);
}

/// The terminal's other screen, without an echo of keys, until it goes. What was there before comes back.
class whole_screen {
 public:
  whole_screen() {
    ::tcgetattr(STDIN_FILENO, &terminal_before);
    termios silent = terminal_before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &silent);
    // At once: a node that does not answer may have the program wait.
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
      std::signal(signal, [](int number) {
        leave_screen();
        ::_exit(number == SIGINT ? 0 : 128 + number);
      });
    }
    std::cout << "\x1b[?1049h\x1b[?25l" << std::flush;
  }
  ~whole_screen() { leave_screen(); }
  whole_screen(const whole_screen&) = delete;
  whole_screen& operator=(const whole_screen&) = delete;

  static std::pair<std::size_t, std::size_t> size() {
    winsize now{};
    const bool is_known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &now) == 0 && now.ws_col > 0 && now.ws_row > 0;
    return is_known ? std::pair<std::size_t, std::size_t>{now.ws_col, now.ws_row}
                    : std::pair<std::size_t, std::size_t>{80, 24};
  }

  /// Until the time is over or a key is pressed; false if that one ends it.
  static bool wait(std::chrono::milliseconds time) {
    pollfd keys{STDIN_FILENO, POLLIN, 0};
    if (::poll(&keys, 1, static_cast<int>(time.count())) <= 0) return true;
    std::array<char, 16> pressed{};
    const auto count = ::read(STDIN_FILENO, pressed.data(), pressed.size());
    return count > 0 && pressed[0] != 'q';
  }
};

result<top_facts> read_facts(client& connection, std::int64_t period_ms) {
  top_facts facts;
  auto status = connection.status(periods_asked);
  if (!status) return status.failure();
  facts.status = std::move(*status);
  if (auto cluster = connection.cluster_status()) facts.cluster = std::move(*cluster);
  v1::GetTypeStatsRequest period;
  period.set_period_ms(period_ms);
  if (auto stats = connection.type_stats(period)) {
    facts.type_stats = std::move(*stats);
  } else {
    facts.type_stats_error = stats.failure().message;
  }
  v1::GetDemandRequest demand;
  demand.set_with_unmatched(true);
  demand.set_due_within_ms(0);
  if (const auto found = connection.get_demand(demand))
    facts.unmatched.assign(found->unmatched().begin(), found->unmatched().end());
  v1::ListPlansRequest plans;
  for (const auto state : {v1::PLAN_STATE_RUNNING, v1::PLAN_STATE_PAUSED, v1::PLAN_STATE_FAILING,
                           v1::PLAN_STATE_CANCELING, v1::PLAN_STATE_WAITING})
    plans.add_states(state);
  plans.set_limit(rows_max);
  auto under_way = connection.list_plans(plans);
  if (!under_way) return under_way.failure();
  facts.plans.assign(under_way->plans().begin(), under_way->plans().end());
  v1::ListWorkersRequest workers;
  workers.set_limit(rows_max);
  auto known = connection.list_workers(workers);
  if (!known) return known.failure();
  std::copy_if(known->workers().begin(), known->workers().end(), std::back_inserter(facts.workers),
               [](const v1::Worker& one) { return one.state() != v1::WORKER_STATE_GONE; });
  v1::ListTasksRequest failed;
  failed.add_states(v1::TASK_STATE_FAILED);
  failed.set_finished_after_unix_ms(-hour_ms);
  failed.set_with_error_groups(true);
  failed.set_limit(1);
  auto errors = connection.list_tasks(failed);
  if (!errors) return errors.failure();
  facts.errors.assign(errors->error_groups().begin(), errors->error_groups().end());
  return facts;
}

nlohmann::ordered_json facts_json(const top_facts& facts) {
  const auto list = [](const auto& messages) {
    auto made = nlohmann::ordered_json::array();
    for (const auto& one : messages) made.push_back(schema::to_json(one));
    return made;
  };
  return {{"status", schema::to_json(facts.status)},
          {"cluster", schema::to_json(facts.cluster)},
          {"plans", list(facts.plans)},
          {"workers", list(facts.workers)},
          {"error_groups", list(facts.errors)},
          {"unmatched", list(facts.unmatched)},
          {"type_stats", schema::to_json(facts.type_stats)}};
}

/// In one write, so that nothing flickers.
void show(const session& context, const std::vector<top_line>& lines, bool is_whole) {
  std::string text = is_whole ? "\x1b[H" : "";
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const bool is_bold = lines[i].is_heading && context.out.is_colored();
    text += (is_bold ? "\x1b[1m" : "") + lines[i].text + (is_bold ? "\x1b[0m" : "");
    if (is_whole) text += "\x1b[K";
    if (!is_whole || i + 1 < lines.size()) text += "\n";
  }
  std::cout << text << (is_whole ? "\x1b[J" : "") << std::flush;
}

int show_once(const session& context, client& connection, std::int64_t period_ms) {
  const auto facts = read_facts(connection, period_ms);
  if (!facts) return fail(context, facts.failure());
  if (!context.out.is_table()) {
    if (!facts->type_stats_error.empty())
      std::cerr << "warning: type_stats is unavailable: " << facts->type_stats_error << "\n";
    return print_data(context, facts_json(*facts));
  }
  constexpr std::size_t lines_max = 1'000;
  constexpr std::size_t columns_max = 200;
  show(context, draw_top(*facts, columns_max, lines_max), false);
  return 0;
}

int watch(const session& context, client& connection, std::int64_t period_ms, std::chrono::milliseconds interval) {
  const whole_screen screen;
  std::vector<top_line> lines;
  do {
    const auto facts = read_facts(connection, period_ms);
    const auto [columns, rows] = whole_screen::size();
    if (facts) {
      lines = draw_top(*facts, columns, rows - 1);
      lines.push_back({"q to quit; refreshes every " + format_duration_ms(interval.count()), false});
    } else {
      // What was known stays to be read.
      if (lines.empty()) lines.emplace_back();
      lines.back() = {std::string{facts.failure().message}.substr(0, columns), true};
    }
    show(context, lines, true);
  } while (whole_screen::wait(interval));
  return 0;
}

}  // namespace

void add_view_commands(CLI::App& app, session& context) {
  struct top_options {
    std::string interval = "2s";
    std::string period = "15m";
    bool is_once = false;
  };
  auto options = std::make_shared<top_options>();
  auto* top = app.add_subcommand("top", "Show a live view of throughput, queue latency, workers, plans and failures.");
  top->add_option("--interval", options->interval, "Refresh interval, such as 500ms")->capture_default_str();
  top->add_option("--period", options->period, "The period of each task type's current figures, from 1m to 12h")
      ->capture_default_str();
  top->add_flag("--once", options->is_once, "Print once and exit (the default when the output is not a terminal)");
  top->callback([&context, options] {
    context.action = [&context, options] {
      const auto interval = parse_duration_option(options->interval, "--interval");
      if (!interval) return fail(context, interval.failure());
      if (*interval < interval_ms_min) return fail_usage("--interval must be at least 100ms", "hivectl top --help");
      const auto period = parse_duration_option(options->period, "--period");
      if (!period) return fail(context, period.failure());
      if (*period < top_period_ms_min || *period > top_period_ms_max)
        return fail_usage("--period must be from 1m to 12h", "hivectl top --help");
      const auto connection = context.any_connection();
      if (!connection) return context.failed_status;
      const bool has_screen = ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
      if (options->is_once || !has_screen || !context.out.is_table()) return show_once(context, *connection, *period);
      return watch(context, *connection, *period, std::chrono::milliseconds{*interval});
    };
  });
  add_report_command(app, context);
}

}  // namespace hive::hivectl
