// Prints trees that may have raw leaves, which nlohmann's own serializer does not know.
#include <string>

#include "base/utf8.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::schema {
namespace {

using nlohmann::ordered_json;

std::string_view raw_text_of(const ordered_json& leaf) {
  const auto& bytes = leaf.get_binary();
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

void append_text(const std::string& text, std::string& to) {
  is_utf8(text) ? append_json_string(text, to) : append_json_string(as_utf8(text), to);
}

void append_tree(const ordered_json& value, std::string& to) {
  if (value.is_structured()) {
    to += value.is_object() ? '{' : '[';
    for (auto at = value.begin(); at != value.end(); ++at) {
      if (at != value.begin()) to += ',';
      if (value.is_object()) {
        append_text(at.key(), to);
        to += ':';
      }
      append_tree(*at, to);
    }
    to += value.is_object() ? '}' : ']';
  } else if (value.is_string()) {
    append_text(value.get_ref<const std::string&>(), to);
  } else if (value.is_binary()) {
    to += raw_text_of(value);
  } else if (value.is_boolean()) {
    to += value.get<bool>() ? "true" : "false";
  } else if (value.is_number_unsigned()) {
    to += std::to_string(value.get<std::uint64_t>());
  } else if (value.is_number_integer()) {
    to += std::to_string(value.get<std::int64_t>());
  } else {
    to += value.dump();
  }
}

}  // namespace

ordered_json raw_json(std::string_view value) {
  const std::string compact = compact_json(value);
  return ordered_json::binary(ordered_json::binary_t::container_type(compact.begin(), compact.end()));
}

std::string json_text(const ordered_json& value) {
  std::string text;
  append_tree(value, text);
  return text;
}

void visit_json(const ordered_json& value, const std::function<void(json_token, std::string_view)>& visit) {
  if (!value.is_structured()) {
    // Each leaf has a scanner of its own, so that the levels above it do not count against its depth.
    const std::string text = json_text(value);
    json_scanner leaf(text);
    for (auto token = leaf.next(); token != json_token::done && token != json_token::invalid; token = leaf.next()) {
      visit(token, leaf.token());
    }
    return;
  }
  value.is_object() ? visit(json_token::begin_object, "{") : visit(json_token::begin_list, "[");
  for (auto at = value.begin(); at != value.end(); ++at) {
    if (value.is_object()) visit(json_token::key, json_text(at.key()));
    visit_json(*at, visit);
  }
  value.is_object() ? visit(json_token::end_object, "}") : visit(json_token::end_list, "]");
}

std::string indented_json_text(const ordered_json& value) {
  const auto opens = [](json_token token) {
    return token == json_token::begin_object || token == json_token::begin_list;
  };
  std::string text;
  std::size_t depth = 0;
  json_token previous = json_token::key;
  visit_json(value, [&](json_token token, std::string_view written) {
    const bool closes = token == json_token::end_object || token == json_token::end_list;
    if (closes) --depth;
    if (previous != json_token::key && !(closes && opens(previous))) {
      text += closes || opens(previous) ? "\n" : ",\n";
      text.append(2 * depth, ' ');
    }
    text += written;
    if (token == json_token::key) text += ": ";
    if (opens(token)) ++depth;
    previous = token;
  });
  return text;
}

}  // namespace hive::schema
