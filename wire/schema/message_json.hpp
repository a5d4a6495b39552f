#pragma once

#include <string>
#include <string_view>

#include <google/protobuf/message.h>
#include <nlohmann/json.hpp>

#include "base/result.hpp"

namespace hive::schema {

// The form of messages for people, scripts and HTTP, in both directions. It differs from protobuf's own mapping: 64-bit
// numbers are numbers, ids are text ("task-..."), `*_unix_ms` is `*_at` in RFC 3339, states are lower-case words,
// labels are an object, bytes are nested JSON where their content type (or, without one, their look) says so, else
// text, or
// {"base64": ...} where they are none.

/// Empty texts, unset ids, times and parts are left out, and so is the bookkeeping of the state machine. JSON that is
/// nested deeper than `json_depth_max` stays text.
nlohmann::ordered_json to_json(const google::protobuf::Message& message);

/// The same as text on one line. Long lists of numbers cost a tenth of what they do on the way over `to_json`.
std::string to_json_text(const google::protobuf::Message& message);

/// On one line; bytes that are no UTF-8 are replaced.
std::string json_text(const nlohmann::ordered_json& value);

/// Sets what the object names; null is the same as leaving it out. invalid_argument with the path of the field for an
/// unknown name (and the nearest one), a wrong type, a number out of range, or two of what excludes each other; the
/// message is half changed then.
result<void> from_json(const nlohmann::ordered_json& object, google::protobuf::Message& message);

/// The failure of a part of something, whose field begins with the part: "steps[2]" and "task.type" are
/// "steps[2].task.type".
error error_within(const std::string& part, error failure);

/// Writers of JSON go down level by level and would run out of stack.
constexpr int json_depth_max = 200;

/// JSON of any text, as an object or list if `text` is one. invalid_argument, with the place, if it is none or nested
/// too deep.
result<nlohmann::ordered_json> parse_json(std::string_view text);

}  // namespace hive::schema
