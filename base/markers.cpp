#include "base/markers.hpp"

#include <algorithm>

#include "base/json_scanner.hpp"
#include "base/text.hpp"

namespace hive {
namespace {

constexpr std::string_view marker_key_start = R"("hive_)";

std::optional<marker::kind> marker_kind_of(std::string_view key) {
  if (key == R"("hive_result_of")") return marker::kind::result;
  if (key == R"("hive_values_of")") return marker::kind::values;
  if (key == R"("hive_item")") return marker::kind::item;
  return std::nullopt;
}

bool read_marker_path(json_scanner& scanner, std::vector<std::string_view>& path) {
  if (scanner.next() != json_token::begin_list) return false;
  for (auto token = scanner.next(); token != json_token::end_list; token = scanner.next()) {
    const bool is_index = token == json_token::number && parse_number<std::int64_t>(scanner.token());
    if ((token != json_token::string && !is_index) || path.size() == json_depth_max) return false;
    path.push_back(scanner.token());
  }
  return true;
}

bool read_marker_subject(json_scanner& scanner, marker& found) {
  const json_token token = scanner.next();
  if (found.stands_for == marker::kind::item) return token == json_token::literal && scanner.token() == "true";
  if (token == json_token::string) found.step = json_string_value(scanner.token());
  return token == json_token::string;
}

/// Walks a payload and its written form side by side. Filling a template replaces a string by any value, or removes
/// the string's member. Everything else is the same in both.
class marker_search {
 public:
  marker_search(std::string_view written, std::string_view filled)
      : text_(filled), is_as_written_(written == filled), written_(written), filled_(filled) {}

  /// False if the payload is not JSON.
  bool run() {
    for (auto token = filled_.next(); token != json_token::done; token = filled_.next()) {
      if (token == json_token::invalid) return false;
      const bool is_written = is_as_written_ || follow_written(token);
      if (!is_written && token == json_token::key && marker_kind_of(filled_.token())) has_lookalikes = true;
      if (!is_written || token != json_token::begin_object) continue;
      const auto offset = static_cast<std::size_t>(filled_.token().data() - text_.data());
      if (read_marker(text_, offset)) offsets.push_back(static_cast<std::uint32_t>(offset));
    }
    return true;
  }

  std::vector<std::uint32_t> offsets;
  bool has_lookalikes = false;

 private:
  /// Whether the written form has this token of the payload too.
  bool follow_written(json_token token) {
    if (inserted_depth_ != 0) {
      if (filled_.depth() < inserted_depth_) inserted_depth_ = 0;
      return false;
    }
    if (has_diverged_) return false;
    json_token original = written_.next();
    while (original == json_token::key && (token != json_token::key || written_.token() != filled_.token())) {
      original = written_.next() == json_token::string ? written_.next() : json_token::invalid;
    }
    if (original == json_token::string) {
      if (token == json_token::begin_object || token == json_token::begin_list) inserted_depth_ = filled_.depth();
      return false;
    }
    has_diverged_ = original != token;  // a durable function has restarted with another payload
    return !has_diverged_;
  }

  std::string_view text_;
  bool is_as_written_;
  json_scanner written_;
  json_scanner filled_;
  std::size_t inserted_depth_ = 0;  // of the list or object that a template has inserted, while it is open
  bool has_diverged_ = false;
};

}  // namespace

std::optional<marker> read_marker(std::string_view payload, std::size_t offset) {
  if (offset >= payload.size() || payload[offset] != '{') return std::nullopt;
  json_scanner scanner{payload, offset};
  scanner.next();
  marker found;
  bool has_subject = false;
  bool has_path = false;
  json_token token = scanner.next();
  for (; token == json_token::key; token = scanner.next()) {
    if (const auto kind = marker_kind_of(scanner.token()); kind && !has_subject) {
      found.stands_for = *kind;
      has_subject = true;
      if (!read_marker_subject(scanner, found)) return std::nullopt;
    } else if (scanner.token() == R"("path")" && !has_path) {
      has_path = true;
      if (!read_marker_path(scanner, found.path)) return std::nullopt;
    } else {
      return std::nullopt;
    }
  }
  if (token != json_token::end_object || !has_subject) return std::nullopt;
  if (found.stands_for == marker::kind::item && has_path) return std::nullopt;
  found.text = payload.substr(offset, static_cast<std::size_t>(scanner.token().data() - payload.data()) + 1 - offset);
  return found;
}

bool may_have_markers(const v1::TaskSpec& spec) {
  const bool is_json = spec.content_type().empty() || spec.content_type().find("json") != std::string::npos;
  return is_json && spec.payload().find(marker_key_start) != std::string::npos;
}

bool has_marker_of(const v1::TaskSpec& spec, std::string_view step) {
  if (!may_have_markers(spec)) return false;
  marker_search search{spec.payload(), spec.payload()};
  const auto names_step = [&](std::uint32_t offset) { return read_marker(spec.payload(), offset)->step == step; };
  return search.run() && std::ranges::any_of(search.offsets, names_step);
}

void list_markers(std::string_view written, v1::TaskAssignment& assignment) {
  assignment.clear_marker_offsets();
  assignment.clear_has_marker_lookalikes();
  if (!may_have_markers(assignment.spec())) return;
  marker_search search{written, assignment.spec().payload()};
  if (!search.run()) return;
  assignment.mutable_marker_offsets()->Add(search.offsets.begin(), search.offsets.end());
  assignment.set_has_marker_lookalikes(search.has_lookalikes);
}

}  // namespace hive
