#include "apps/hivectl/arguments/item_arguments.hpp"

#include <utility>

#include <nlohmann/json.hpp>

#include "apps/hivectl/arguments/payload_argument.hpp"
#include "core/validation/fan_out_rules.hpp"

namespace hive::hivectl {
namespace {

using nlohmann::json;

error in_option(error failure, const char* option) {
  failure.field = option;
  return failure;
}

result<std::string> read_file(const std::string& path, const char* option) {
  auto text = read_payload(path == "-" ? path : "@" + path);
  return text ? text : in_option(text.failure(), option);
}

/// Each line a text; a last one without its end counts, an empty one behind the last end does not.
result<json> read_lines(const std::string& path) {
  const auto text = read_file(path, "--each-line");
  if (!text) return text.failure();
  json lines = json::array();
  for (std::size_t at = 0; at < text->size();) {
    const std::size_t end = std::min(text->find('\n', at), text->size());
    std::string line = text->substr(at, end - at);
    if (line.ends_with('\r')) line.pop_back();
    lines.push_back(std::move(line));
    at = end + 1;
  }
  return lines;
}

result<json> read_list(const std::string& path) {
  const auto text = read_file(path, "--from-json");
  if (!text) return text.failure();
  json list = json::parse(*text, nullptr, false);
  if (list.is_array()) return list;
  return error{errc::invalid_argument, list.is_discarded() ? "is not valid JSON" : "must hold a JSON list",
               "--from-json"};
}

}  // namespace

result<void> set_items(const item_options& options, v1::TaskSpec& spec) {
  v1::FanOut items;
  if (!options.range.empty()) {
    if (const auto set = core::set_range(options.range, items); !set) return in_option(set.failure(), "--array");
  } else if (!options.lines.empty() || !options.json_list.empty()) {
    const bool has_lines = !options.lines.empty();
    const char* const option = has_lines ? "--each-line" : "--from-json";
    const auto list = has_lines ? read_lines(options.lines) : read_list(options.json_list);
    if (!list) return list.failure();
    if (list->empty()) return error{errc::invalid_argument, "has no items; an array needs at least one", option};
    try {
      items.set_items(list->dump());
    } catch (const json::exception&) {
      return error{errc::invalid_argument, "is not valid UTF-8", option};
    }
  } else if (options.max_parallel != 0 || !options.max_failures.empty()) {
    return error{errc::invalid_argument, "applies only to arrays: add --array, --each-line or --from-json",
                 options.max_parallel != 0 ? "--max-parallel" : "--max-failures"};
  } else {
    return {};
  }
  items.set_max_parallel(options.max_parallel);
  if (!options.max_failures.empty()) {
    const auto set = core::set_max_failures(options.max_failures, items);
    if (!set) return in_option(set.failure(), "--max-failures");
  }
  *spec.mutable_fan_out() = std::move(items);
  return {};
}

}  // namespace hive::hivectl
