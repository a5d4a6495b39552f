#include "apps/hivectl/arguments/list_options.hpp"

#include "base/time_text.hpp"

namespace hive::hivectl {
namespace {

/// 0 for an option that was not given.
result<std::int64_t> read_bound(const std::string& text, const std::string& option) {
  if (text.empty()) return std::int64_t{0};
  auto bound = parse_time_bound(text);
  if (!bound) return error{errc::invalid_argument, bound.failure().message, option};
  return bound;
}

template <class Request>
result<void> set_times(const life_options& options, Request& request) {
  const auto created_after = read_bound(options.created_after, "--created-after");
  const auto created_before = read_bound(options.created_before, "--created-before");
  const auto finished_after = read_bound(options.finished_after, "--finished-after");
  const auto finished_before = read_bound(options.finished_before, "--finished-before");
  for (const auto* bound : {&created_after, &created_before, &finished_after, &finished_before}) {
    if (!*bound) return bound->failure();
  }
  request.set_created_after_unix_ms(*created_after);
  request.set_created_before_unix_ms(*created_before);
  request.set_finished_after_unix_ms(*finished_after);
  request.set_finished_before_unix_ms(*finished_before);
  return {};
}

}  // namespace

void add_life_options(CLI::App& command, life_options& options) {
  command.add_option("--created-after", options.created_after,
                     "Only if created after this time: a timestamp (2026-11-22T16:39:07Z) or an age (1h)");
  command.add_option("--created-before", options.created_before, "Only if created before this time");
  command.add_option("--finished-after", options.finished_after, "Only if finished after this time");
  command.add_option("--finished-before", options.finished_before, "Only if finished before this time");
}

result<void> set_life(const life_options& options, v1::ListTasksRequest& request) {
  return set_times(options, request);
}
result<void> set_life(const life_options& options, v1::ListPlansRequest& request) {
  return set_times(options, request);
}

void add_revision_option(CLI::App& command, std::string& revision) {
  command.add_option("--if-revision", revision, "Apply only if the revision is still this one (shown by -o json)");
}

}  // namespace hive::hivectl
