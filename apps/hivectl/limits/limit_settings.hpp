#pragma once

#include <memory>
#include <optional>
#include <string>

#include "apps/hivectl/arguments/limit_arguments.hpp"
#include "apps/hivectl/arguments/retention_options.hpp"
#include "apps/hivectl/session.hpp"

/// What the commands about limits, queues and holds have in common.
namespace hive::hivectl {

/// Options of `limit set`, `queue create` and `queue update`, as they were typed. What is not said stays as it is.
struct limit_settings {
  std::string name;
  std::string key;
  bool has_key = false;
  bool is_removed = false;  // what is said of the key
  std::optional<std::uint32_t> max_running;
  std::string rate;  // "none" takes it away
  std::uint32_t burst = 0;
  // Of a queue:
  std::optional<std::uint32_t> max_queued;
  std::optional<std::uint32_t> weight;
  std::string aging;
  std::string retention;
  retention_options outcome_retention;
  std::optional<std::uint32_t> attempts_max;
  std::string backoff;
  std::string queue_timeout;
  std::string run_timeout;
  std::string total_timeout;
  // Of a limit:
  std::optional<std::uint32_t> total;
  std::string reserve_after;
};

struct hold_options {
  std::string name;
  std::string key;
  std::string duration;
  std::string message;
};

inline std::string number_or_dash(std::uint64_t number) { return number == 0 ? "-" : std::to_string(number); }
inline std::string text_or_dash(std::string text) { return text.empty() ? "-" : std::move(text); }

/// Of a limit, one of its keys, or a queue.
template <class Settings>
result<void> apply(const limit_settings& told, Settings& to) {
  if (told.max_running) to.set_max_running(*told.max_running);
  if (told.rate == "none") {
    to.clear_rate();
  } else if (!told.rate.empty()) {
    const auto rate = parse_rate(told.rate, told.burst);
    if (!rate) return rate.failure();
    *to.mutable_rate() = *rate;
  } else if (told.burst != 0) {
    return error{errc::invalid_argument, "applies only to a rate limit: add --rate", "--burst"};
  }
  return {};
}

/// Prints what a change has left: a line for people, or all of it. `next`: what to do if there is no such thing.
template <class Settings>
int print_change(const session& context, const result<Settings>& changed, const std::string& line,
                 const char* next = nullptr) {
  if (!changed) return next == nullptr ? fail(context, changed.failure()) : fail(changed.failure(), next);
  return print_outcome(context, *changed, line);
}

inline void add_settings(CLI::App& command, limit_settings& told, const char* max_help) {
  command.add_option("name", told.name, "Name")->required();
  command.add_option("--max-running", told.max_running, max_help)->check(CLI::Range(0U, 4'000'000'000U));
  command.add_option("--rate", told.rate, "Rate limit, such as 100/1m; none removes it");
  command
      .add_option("--burst", told.burst, "Tasks that may start at once after an idle period; needs --rate (default 1)")
      ->check(CLI::Range(1U, 1'000'000U));
}

/// All pages of a list that goes on behind a name, as one. `ask` answers a page, `items` names its list.
template <class Request, class Ask, class Items>
auto read_all_names(Request request, const Ask& ask, const Items& items) -> decltype(ask(request)) {
  auto all = ask(request);
  while (all && !all->next_after_name().empty()) {
    request.set_after_name(all->next_after_name());
    auto page = ask(request);
    if (!page) return page;
    items(*all)->MergeFrom(*items(*page));
    all->set_next_after_name(page->next_after_name());
  }
  return all;
}

}  // namespace hive::hivectl
