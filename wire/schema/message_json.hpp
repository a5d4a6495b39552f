#pragma once

#include <functional>
#include <string>
#include <string_view>

#include <google/protobuf/message.h>
#include <nlohmann/json.hpp>

#include "base/json_scanner.hpp"

namespace hive::schema {

// The form of messages for people, scripts and HTTP, in both directions. It differs from protobuf's own mapping: 64-bit
// numbers are numbers, ids are text ("task-..."), `*_unix_ms` is `*_at` in RFC 3339, states are lower-case words,
// labels are an object, bytes are nested JSON where their content type (or, without one, their look) says so, else
// text, or
// {"base64": ...} where they are none.

/// Empty texts, unset ids, times and parts are left out, and so is the bookkeeping of the state machine. Users' JSON
/// becomes a raw_json() leaf, so print the result with json_text() and never with dump(). Invalid JSON stays a string.
nlohmann::ordered_json to_json(const google::protobuf::Message& message);

/// The same as text on one line. It builds no tree, and is several times faster than `to_json` with `json_text`.
std::string to_json_text(const google::protobuf::Message& message);

/// A leaf that holds the valid JSON `value` as text, so that its numbers stay exact.
nlohmann::ordered_json raw_json(std::string_view value);

/// On one line; bytes that are no UTF-8 are replaced.
std::string json_text(const nlohmann::ordered_json& value);

/// The same with one member or item per line, indented by two spaces.
std::string indented_json_text(const nlohmann::ordered_json& value);

/// Visits the tokens of json_text(value), including those inside raw leaves.
void visit_json(const nlohmann::ordered_json& value, const std::function<void(json_token, std::string_view)>& visit);

}  // namespace hive::schema
