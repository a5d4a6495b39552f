#include "apps/hivectl/arguments/item_arguments.hpp"

#include <algorithm>
#include <iostream>
#include <utility>

#include "apps/hivectl/arguments/payload_argument.hpp"
#include "base/json_scanner.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include "core/validation/fan_out_rules.hpp"

namespace hive::hivectl {
namespace {

error in_option(error failure, const char* option) {
  failure.field = option;
  return failure;
}

error refuse_file(std::string message) { return {errc::invalid_argument, std::move(message), {}}; }

result<std::string> read_text_file(const std::string& path) {
  auto bytes = read_payload(path == "-" ? path : "@" + path);
  return bytes ? decode_text_file(*std::move(bytes)) : bytes;
}

/// A JSON list with a string for each line that is not blank. Lines end with LF, CRLF or CR.
result<std::string> list_of_lines(std::string_view text) {
  std::string list = "[";
  bool has_warned = false;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find_first_of("\r\n", at), text.size());
    // Files that were joined with cat have a mark at the start of each.
    const std::string_view line = without_byte_order_mark(text.substr(at, end - at));
    if (!is_utf8(line))
      return refuse_file("line " + std::to_string(line_number_at(text, at)) +
                         " is not valid UTF-8; save the file as UTF-8");
    const std::size_t last = line.find_last_not_of(" \t");
    if (last != std::string_view::npos && last + 1 < line.size() && !std::exchange(has_warned, true))
      std::cerr << "warning: --each-line: line " << line_number_at(text, at)
                << " ends with white space, which is kept\n";
    if (last != std::string_view::npos) append_json_string(line, list.size() > 1 ? list += ',' : list);
    at = end + 1;
  }
  return list + "]";
}

/// The file is one JSON list, or JSON Lines. Values keep their digits and the order of their keys.
result<std::string> list_of_values(std::string_view text) {
  std::string values;
  std::size_t count = 0;
  for (std::size_t at = skip_json_space(text, 0); at < text.size(); ++count) {
    const std::size_t begin = at;
    const auto value = take_json(text, at);
    if (!value) return refuse_file(value.failure().message + describe_pasted_text(text, line_number_at(text, begin)));
    values += (count == 0 ? "" : ",") + compact_json(*value);
    const std::size_t end = std::exchange(at, skip_json_space(text, at));
    const bool is_line_end =
        at == text.size() || text.substr(end, at - end).find_first_of("\r\n") != std::string_view::npos;
    if (!is_line_end)
      return refuse_file("is not valid JSON: unexpected text after a value at " + line_and_column(text, at));
    // An indented object is more likely a document that holds the list than a single item.
    if (count == 0 && at == text.size() && value->front() == '{' && value->find('\n') != std::string_view::npos)
      return refuse_file("must hold a JSON list, or one JSON value on each line");
  }
  return count == 1 && values.front() == '[' ? values : "[" + values + "]";
}

}  // namespace

result<void> set_items(const item_options& options, v1::TaskSpec& spec) {
  v1::FanOut items;
  if (!options.range.empty()) {
    if (const auto set = core::set_range(options.range, items); !set) return in_option(set.failure(), "--array");
  } else if (!options.lines.empty() || !options.json_list.empty()) {
    const bool has_lines = !options.lines.empty();
    const char* const option = has_lines ? "--each-line" : "--from-json";
    const auto text = read_text_file(has_lines ? options.lines : options.json_list);
    if (!text) return in_option(text.failure(), option);
    auto list = has_lines ? list_of_lines(*text) : list_of_values(*text);
    if (!list) return in_option(list.failure(), option);
    if (*list == "[]") return error{errc::invalid_argument, "has no items; an array needs at least one", option};
    items.set_items(*std::move(list));
  } else if (options.max_parallel != 0 || !options.max_failures.empty() || !options.name_by.empty()) {
    return error{errc::invalid_argument, "applies only to arrays: add --array, --each-line or --from-json",
                 options.max_parallel != 0 ? "--max-parallel"
                 : options.name_by.empty() ? "--max-failures"
                                           : "--name-by"};
  } else {
    return {};
  }
  items.set_name_by(options.name_by);
  items.set_max_parallel(options.max_parallel);
  if (!options.max_failures.empty()) {
    const auto set = core::set_max_failures(options.max_failures, items);
    if (!set) return in_option(set.failure(), "--max-failures");
  }
  *spec.mutable_fan_out() = std::move(items);
  return {};
}

}  // namespace hive::hivectl
