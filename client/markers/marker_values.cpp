#include "client/markers/marker_values.hpp"

#include <cstdint>
#include <map>
#include <vector>

#include "base/base64.hpp"
#include "base/json_scanner.hpp"
#include "base/text.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"

namespace hive {
namespace {

using part_taker = std::function<result<void>(const marker&, std::string_view)>;

/// The JSON value in `text`, without a byte order mark and the white space around it.
std::optional<std::string_view> json_within(std::string_view text) {
  text = without_byte_order_mark(text);
  std::size_t at = 0;
  const auto value = take_json(text, at);
  if (!value || skip_json_space(text, at) != text.size()) return std::nullopt;
  return *value;
}

/// Whether an output can be JSON although its item's `json` is null, for an integer beyond 64 bits or deep nesting.
/// Text such as the hash 123e456 must stay text.
bool may_be_beyond_expressions(std::string_view output) {
  return output.starts_with('[') || output.starts_with('{') ||
         output.find_first_not_of("-0123456789") == std::string_view::npos;
}

error missing_part(const marker& wanted) {
  constexpr std::size_t shown_bytes_max = 1024;
  std::string path;
  for (const std::string_view key : wanted.path) path.append("[").append(key).append("]");
  return {errc::invalid_argument,
          "the result of the step '" + wanted.step + "' has no " + std::string{cut_utf8(path, shown_bytes_max)},
          "payload"};
}

/// A worker stores a process's output as base64 if it is not UTF-8, but also if JSON's escapes would make it longer.
/// Returns the member `name`, which `outcome` lacks, as a JSON string.
result<std::string> decode_output(std::string_view outcome, const std::string& name, const marker& wanted) {
  if (name != "stdout" && name != "stderr") return missing_part(wanted);
  std::optional<std::string> letters;
  visit_json_parts(outcome, [&](const std::string& key, std::string_view value) {
    if (key == name + "_base64" && value.starts_with('"')) letters = json_string_value(value);
  });
  if (!letters) return missing_part(wanted);
  std::erase_if(*letters, [](char letter) { return letter == '\n' || letter == '\r'; });  // many encoders wrap lines
  const std::optional<std::string> bytes = from_base64(*letters);
  if (!bytes || !is_utf8(*bytes)) {
    return error{errc::invalid_argument,
                 "the " + name + " of the step '" + wanted.step +
                     "' is not UTF-8; pass the data as a file, or select [\"" + name + "_base64\"]",
                 "payload"};
  }
  std::string text;
  append_json_string(*bytes, text);
  return text;
}

/// The name of the member that a path's key selects, or the index of the element as text. A number also selects a
/// member, because JSON turns the integer keys of a dictionary into text.
std::optional<std::string> part_name(std::string_view key, bool is_list, std::int64_t count) {
  if (key.front() == '"') return is_list ? std::nullopt : std::optional{json_string_value(key)};
  const std::int64_t index = parse_number<std::int64_t>(key).value();
  return std::to_string(is_list && index < 0 ? count + index : index);
}

/// `level`: the number of keys that lead to `value`.
result<void> select_below(std::string_view value, std::span<const marker* const> markers, std::size_t level,
                          const part_taker& take) {
  struct wanted_part {
    std::string_view value;
    std::vector<const marker*> markers;
  };
  std::map<std::string, wanted_part> wanted;
  const bool is_list = value.front() == '[';
  std::optional<std::int64_t> count;
  for (const marker* one : markers) {
    if (one->path.size() == level) {
      if (auto taken = take(*one, value); !taken) return taken;
      continue;
    }
    if (is_list && !count && one->path[level].front() == '-') {
      count = 0;
      visit_json_parts(value, [&](const std::string&, std::string_view) { ++*count; });
    }
    const auto name = part_name(one->path[level], is_list, count.value_or(0));
    if (!name) return missing_part(*one);
    wanted[*name].markers.push_back(one);
  }
  if (wanted.empty()) return {};
  std::size_t index = 0;
  visit_json_parts(value, [&](const std::string& key, std::string_view part) {
    const auto found = wanted.find(is_list ? std::to_string(index++) : key);
    if (found != wanted.end()) found->second.value = part;
  });
  for (const auto& [name, part] : wanted) {
    result<std::string> decoded = std::string{};
    if (part.value.empty())
      decoded = level == 0 ? decode_output(value, name, *part.markers.front()) : missing_part(*part.markers.front());
    if (!decoded) return decoded.failure();
    const std::string_view selected = part.value.empty() ? std::string_view{*decoded} : part.value;
    if (auto taken = select_below(selected, part.markers, level + 1, take); !taken) return taken;
  }
  return {};
}

}  // namespace

bool is_raw_result(const v1::TaskResult& left) {
  return !left.content_type().empty() && left.content_type().find("json") == std::string::npos;
}

std::string json_of_result(const v1::TaskResult& left) {
  if (!is_raw_result(left)) {
    if (left.payload().empty()) return "null";
    if (const auto value = json_within(left.payload())) return std::string{*value};
  }
  if (!is_utf8(left.payload())) return R"({"base64":")" + to_base64(left.payload()) + R"("})";
  std::string text;
  append_json_string(left.payload(), text);
  return text;
}

std::string json_of_item(std::string_view line) {
  bool is_completed = false;
  bool has_json = false;
  bool is_process = false;
  std::string_view output;
  visit_json_parts(line, [&](const std::string& key, std::string_view value) {
    if (key == "state") is_completed = value == R"("completed")";
    if (key == "output") output = value;
    if (key == "json") has_json = value != "null";
    if (key == "exit_code") is_process = value != "null";
  });
  if (!is_completed || !output.starts_with('"') || output == R"("")" || output == R"("null")") return "null";
  // Unlike the line's `json`, the text keeps every digit and the order of keys.
  const std::string text = json_string_value(output);
  const auto value = has_json || (!is_process && may_be_beyond_expressions(text)) ? json_within(text) : std::nullopt;
  return std::string{value.value_or(output)};
}

std::string output_error_of_item(std::string_view line, std::size_t index) {
  std::string why;
  if (line.find(R"("output":null)") == std::string_view::npos) return why;
  bool is_completed = false;
  bool is_process = false;
  bool has_output = false;
  visit_json_parts(line, [&](const std::string& key, std::string_view value) {
    if (key == "state") is_completed = value == R"("completed")";
    if (key == "exit_code") is_process = value != "null";
    if (key == "output") has_output = value != "null";
    if (key == "output_error" && value.starts_with('"')) why = json_string_value(value);
  });
  // Below rules level 21, the line gives no reason.
  if (!why.empty() || !is_completed || !is_process || has_output) return why;
  return "the output of item " + std::to_string(index) + " was truncated or stored as base64; pass the data as a file";
}

std::size_t selected_item(const marker& values, std::size_t count) {
  const auto name = part_name(values.path.front(), /*is_list=*/true, static_cast<std::int64_t>(count));
  return name ? parse_number<std::size_t>(*name).value_or(count) : count;
}

void visit_json_parts(std::string_view container,
                      const std::function<void(const std::string& key, std::string_view value)>& visit) {
  json_scanner scanner{container};
  const json_token first = scanner.next();
  if (first != json_token::begin_object && first != json_token::begin_list) return;
  std::string key;
  const char* begin = nullptr;
  for (auto token = scanner.next(); token != json_token::invalid && scanner.depth() > 0; token = scanner.next()) {
    if (token == json_token::key) {
      if (scanner.depth() == 1) key = json_string_value(scanner.token());
      continue;
    }
    if (begin == nullptr) begin = scanner.token().data();
    if (scanner.depth() > 1) continue;
    visit(key, {begin, scanner.token().data() + scanner.token().size()});
    begin = nullptr;
  }
}

result<void> select_parts(std::string_view value, std::span<const marker* const> markers, const part_taker& take) {
  return select_below(value, markers, 0, take);
}

}  // namespace hive
