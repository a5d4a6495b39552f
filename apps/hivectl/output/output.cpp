#include "apps/hivectl/output/output.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <utility>

#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/output/text_width.hpp"
#include "apps/hivectl/output/yaml_text.hpp"
#include "base/duration.hpp"
#include "base/text.hpp"
#include "base/wall_clock.hpp"
#include "core/time/log_clock.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t cell_columns_max = 60;

std::string word_of(const std::string& name, std::string_view prefix) {
  const std::string word = name.substr(name.starts_with(prefix) ? prefix.size() : 0);
  return word == "UNSPECIFIED" ? "" : to_lower(word);
}

/// One line of bounded width.
std::string cell_text(const std::string& text) {
  std::string cell = one_line(text);
  const auto shown = cut_to_width(cell, cell_columns_max);
  if (shown.size() < cell.size()) cell = std::string{shown} + "...";
  return cell.empty() ? "-" : cell;
}

/// The text of `value`. An object also gets the advice that the command has collected.
std::string formatted(nlohmann::ordered_json value, const std::string& format) {
  if (value.is_object()) {
    if (const auto advice = take_advice(); !advice.empty()) value["advice"] = advice;
  }
  return format == "yaml" ? to_yaml(value) : schema::indented_json_text(value) + "\n";
}

std::string local_time(std::int64_t unix_ms, const char* pattern) {
  const std::time_t seconds = unix_ms / 1'000;
  std::tm parts{};
  ::localtime_r(&seconds, &parts);
  char text[64];
  return std::string{text, std::strftime(text, sizeof text, pattern, &parts)};
}

}  // namespace

std::string name_of(v1::TaskState state) { return word_of(v1::TaskState_Name(state), "TASK_STATE_"); }
std::string name_of(v1::PlanState state) { return word_of(v1::PlanState_Name(state), "PLAN_STATE_"); }
std::string name_of(v1::WorkerState state) { return word_of(v1::WorkerState_Name(state), "WORKER_STATE_"); }
std::string name_of(v1::Reason reason) { return word_of(v1::Reason_Name(reason), "REASON_"); }
std::string name_of(v1::MemberRole role) { return word_of(v1::MemberRole_Name(role), "MEMBER_ROLE_"); }

std::string skew_text(std::int64_t skew_ms, const std::string& other) {
  const std::int64_t size_ms = std::abs(skew_ms);
  if (size_ms <= core::log_clock::far_ms) return {};
  return format_duration_ms(size_ms) + (skew_ms > 0 ? " ahead of " : " behind ") + other;
}

std::string labels_text(const google::protobuf::RepeatedPtrField<v1::Label>& labels) {
  return join(labels, ", ", [](const v1::Label& label) { return label.key() + "=" + label.value(); });
}

std::string short_time(std::int64_t unix_ms) {
  if (unix_ms == 0) return "-";
  const bool is_today = local_time(unix_ms, "%F") == local_time(wall_clock_ms(), "%F");
  return local_time(unix_ms, is_today ? "%H:%M:%S" : "%m-%d %H:%M:%S");
}

std::string elapsed(std::int64_t unix_ms, std::int64_t until_unix_ms) {
  if (unix_ms == 0) return "-";
  const std::int64_t until = until_unix_ms == 0 ? wall_clock_ms() : until_unix_ms;
  return format_duration_ms(std::max<std::int64_t>(0, until - unix_ms));
}

std::string byte_count(std::uint64_t bytes) {
  constexpr const char* units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  double amount = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; amount >= 1024 && unit + 1 < std::size(units); ++unit) amount /= 1024;
  char text[32];
  std::snprintf(text, sizeof text, unit == 0 ? "%.0f %s" : "%.1f %s", amount, units[unit]);
  return text;
}

output::output() {
  const char* const no_color = std::getenv("NO_COLOR");
  const char* const terminal = std::getenv("TERM");
  const bool is_dumb = terminal == nullptr || std::string_view{terminal} == "dumb";
  is_colored_ = ::isatty(STDOUT_FILENO) == 1 && (no_color == nullptr || *no_color == '\0') && !is_dumb;
}

std::string output::colored_state(const std::string& state) const {
  if (!is_colored_) return state;
  const char* code = "0";
  if (state == "completed" || state == "active") code = "32";
  if (state == "failed" || state == "lost" || state == "failing") code = "31";
  if (state == "running" || state == "leased") code = "36";
  if (state == "queued" || state == "scheduled" || state == "paused" || state == "draining") code = "33";
  if (state == "canceled" || state == "skipped" || state == "gone" || state == "blocked") code = "90";
  return std::string{"\x1b["} + code + "m" + state + "\x1b[0m";
}

void output::print(const google::protobuf::Message& message) const {
  std::cout << formatted(schema::to_json(message), format_) << std::flush;
}

void output::print_list(const std::vector<const google::protobuf::Message*>& messages) const {
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const auto* message : messages) list.push_back(schema::to_json(*message));
  std::cout << formatted(std::move(list), format_) << std::flush;
}

void output::print_value(const nlohmann::ordered_json& value) const {
  std::cout << formatted(value, format_) << std::flush;
}

void output::print(const table& rows) const {
  std::vector<std::size_t> widths;
  for (const std::string& header : rows.headers) widths.push_back(width_of(header));
  for (const auto& row : rows.rows) {
    for (std::size_t i = 0; i < widths.size(); ++i) widths[i] = std::max(widths[i], width_of(cell_text(row[i])));
  }
  const auto print_row = [&](const std::vector<std::string>& row, bool is_header) {
    std::string line;
    for (std::size_t i = 0; i < widths.size(); ++i) {
      const bool is_whole = rows.ends_with_message && i + 1 == widths.size();
      const std::string cell = is_whole ? one_line(row[i]) : cell_text(row[i]);
      const bool is_state = !is_header && rows.headers[i] == "STATE";
      line += is_state ? colored_state(cell) : cell;
      if (i + 1 < widths.size()) line += std::string(widths[i] - width_of(cell) + 2, ' ');
    }
    std::cout << (is_header && is_colored_ ? "\x1b[1m" + line + "\x1b[0m" : line) << "\n";
  };
  if (!rows.is_continued) print_row(rows.headers, true);
  for (const auto& row : rows.rows) print_row(row, false);
  std::cout << std::flush;
}

void output::print_fields(const std::vector<std::pair<std::string, std::string>>& fields) const {
  std::size_t width = 0;
  for (const auto& [name, value] : fields) width = std::max(width, value.empty() ? 0 : width_of(name));
  for (const auto& [name, value] : fields) {
    if (value.empty()) continue;
    std::cout << name << std::string(width - width_of(name) + 2, ' ')
              << (name == "state" ? colored_state(value) : one_line(value)) << "\n";
  }
  std::cout << std::flush;
}

void output::print_line(const std::string& line) const { std::cout << line << std::endl; }

}  // namespace hive::hivectl
