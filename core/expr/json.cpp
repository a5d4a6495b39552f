#include "core/expr/json.hpp"

#include <utility>
#include <vector>

#include "base/json_scanner.hpp"
#include "base/utf8.hpp"
#include "core/expr/key_order.hpp"
#include "core/expr/notation/json_scanner.hpp"
#include "core/expr/notation/number_text.hpp"
#include "core/expr/spelling.hpp"

namespace hive::expr {
namespace {

enum class json_form : std::uint8_t { plain, stored, item_row };

/// Reads one document; recursion ends at json_depth_max.
class json_reader {
 public:
  json_reader(std::string_view text, const budget& cost, json_form form) : scanner_(text), cost_(cost), form_(form) {}

  result<value> document() {
    auto what = any(0);
    if (what && !scanner_.is_at_end()) return scanner_.refuse("unexpected text after the value");
    return what;
  }

 private:
  result<value> any(std::size_t depth) {
    if (depth > json_depth_max) return scanner_.refuse("lists and maps are nested more than 64 levels deep");
    const char first = scanner_.peek();
    auto what = first == '{' ? object(depth) : first == '[' ? array(depth) : simple(first);
    if (what && form_ != json_form::plain && scanner_.take('~')) what = with_spelling(*what);
    if (!what) return what;
    // Counted while it grows: a small text can be a large value.
    bytes_ += value::bytes_of_one + (what->is_string() ? what->as_string().size() : what->spelling().size());
    if (!cost_.has_room(bytes_)) return out_of_room(cost_);
    return what;
  }

  result<value> with_spelling(const value& number) {
    if (scanner_.peek() != '"') return scanner_.refuse("expected a spelling");
    auto text = scanner_.string();
    if (!text) return text.failure();
    const auto by_itself = number.is_double() ? read_number(*text) : std::nullopt;
    return value::spelled(number, *std::move(text), by_itself && by_itself->is_too_large());
  }

  result<value> simple(char first) {
    if (first == '"') {
      auto text = scanner_.string();
      return text ? result<value>{value{std::move(*text)}} : text.failure();
    }
    if (first == '-' || (first >= '0' && first <= '9')) return number();
    const auto word = scanner_.word();
    if (!word) return word.failure();
    return *word == "null" ? value{} : value{*word == "true"};
  }

  result<value> number() {
    const std::size_t begin = scanner_.offset();
    const auto text = scanner_.number();
    if (!text) return text.failure();
    if (form_ != json_form::item_row) return read_number(*text).value_or(value{});
    if (text->find_first_of(".eE") == std::string_view::npos) {
      if (const auto whole = read_integer(*text)) return value{*whole};
      return json_scanner::refuse("the integer does not fit 64 bits; write it as a string", begin);
    }
    if (const auto real = read_double(*text)) return value{*real};
    return json_scanner::refuse("the number is beyond the range of a double", begin);
  }

  result<value> array(std::size_t depth) {
    scanner_.take('[');
    list elements;
    if (scanner_.take(']')) return value{std::move(elements)};
    do {
      auto element = any(depth + 1);
      if (!element) return element;
      elements.push_back(std::move(*element));
    } while (scanner_.take(','));
    if (!scanner_.take(']')) return scanner_.refuse("expected ',' or ']'");
    return value{std::move(elements)};
  }

  result<value> object(std::size_t depth) {
    scanner_.take('{');
    map members;
    std::vector<std::string> key_order;
    if (scanner_.take('}')) return value{std::move(members)};
    do {
      if (const auto added = member(members, key_order, depth); !added) return added.failure();
    } while (scanner_.take(','));
    if (!scanner_.take('}')) return scanner_.refuse("expected ',' or '}'");
    if (members.contains("$file")) key_order.clear();  // a file has one form, whoever has written it
    return value{std::move(members), std::move(key_order)};
  }

  result<void> member(map& members, std::vector<std::string>& key_order, std::size_t depth) {
    if (scanner_.peek() != '"') return scanner_.refuse("expected a key in double quotes");
    const std::size_t begin = scanner_.offset();
    auto key = scanner_.string();
    if (!key) return key.failure();
    if (members.contains(*key)) return json_scanner::refuse("the key '" + *key + "' appears twice", begin);
    if (!scanner_.take(':')) return scanner_.refuse("expected ':'");
    auto what = any(depth + 1);
    if (!what) return what.failure();
    bytes_ += key->size();
    if (keeps_key_order_) key_order.push_back(*key);
    members.emplace(std::move(*key), std::move(*what));
    return {};
  }

  json_scanner scanner_;
  const budget& cost_;
  json_form form_;
  bool keeps_key_order_ = form_ == json_form::item_row || key_order_scope::is_active();
  std::uint64_t bytes_ = 0;
};

void write_number(std::string& out, const value& what, whole_double form) {
  const std::string_view spelling = what.spelling();
  const bool is_stored = form == whole_double::stored;
  const bool is_as_spelled =
      !is_stored && (form != whole_double::by_value || what.is_too_large()) && is_json_number(spelling);
  const std::string text = is_as_spelled   ? std::string{spelling}
                           : what.is_int() ? std::to_string(what.as_int())
                                           : double_text(what.as_double());
  out += text;
  const bool needs_point = (is_stored || (form == whole_double::with_point && !what.is_too_large())) &&
                           what.is_double() && text.find_first_of(".eE") == std::string::npos;
  if (needs_point) out += ".0";
  // The added point would be read as part of the spelling.
  if (!is_stored || (spelling.empty() && !needs_point)) return;
  append_json_string(spelling.empty() ? std::string_view{text} : spelling, out += '~');
}

void write(std::string& out, const value& what, whole_double form);

void write_map(std::string& out, const value& what, whole_double form) {
  char before = '{';
  const auto write_member = [&](const std::string& key, const value& member) {
    out += std::exchange(before, ',');
    append_json_string(key, out);
    out += ':';
    write(out, member, form);
  };
  if (what.key_order().empty() || form == whole_double::by_value) {
    for (const auto& [key, member] : what.as_map()) write_member(key, member);
  } else {
    for (const std::string& key : what.key_order()) write_member(key, what.as_map().at(key));
  }
  out += what.as_map().empty() ? "{}" : "}";
}

void write(std::string& out, const value& what, whole_double form) {
  if (what.is_null()) {
    out += "null";
  } else if (what.is_bool()) {
    out += what.as_bool() ? "true" : "false";
  } else if (what.is_int() || what.is_double()) {
    write_number(out, what, form);
  } else if (!what.spelling().empty() && form == whole_double::stored) {
    append_json_string(what.spelling(), out += "null~");
  } else if (!what.spelling().empty()) {
    out += what.spelling();
  } else if (what.is_string()) {
    append_json_string(what.as_string(), out);
  } else if (what.is_list()) {
    char before = '[';
    for (const value& element : what.as_list()) {
      out += std::exchange(before, ',');
      write(out, element, form);
    }
    out += what.as_list().empty() ? "[]" : "]";
  } else {
    write_map(out, what, form);
  }
}

result<value> read_document(std::string_view text, budget& cost, json_form form) {
  if (!cost.spend_bytes(text.size())) return out_of_work(cost);
  if (!is_utf8(text)) return error{errc::invalid_argument, "the JSON is not UTF-8", {}};
  return json_reader{text, cost, form}.document();
}

}  // namespace

result<value> read_json(std::string_view text, budget& cost) { return read_document(text, cost, json_form::plain); }

value read_json_or_null(std::string_view text, budget& cost) {
  auto parsed = read_json(text, cost);
  return parsed ? *std::move(parsed) : value{};
}

value read_json_or_null(std::string_view text) {
  budget cost;
  cost.widen();
  return read_json_or_null(text, cost);
}

result<value> read_stored_json(std::string_view text, budget& cost) {
  return read_document(text, cost, json_form::stored);
}

result<value> read_item_row(std::string_view text, budget& cost) {
  return read_document(text, cost, json_form::item_row);
}

std::string write_json(const value& what, whole_double form) {
  std::string out;
  write(out, what, form);
  return out;
}

}  // namespace hive::expr
