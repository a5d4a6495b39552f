#include "core/expr/json_template.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/utf8.hpp"
#include "core/expr/functions/functions.hpp"
#include "core/expr/language/reference_list.hpp"
#include "core/expr/notation/characters.hpp"
#include "core/expr/notation/json_scanner.hpp"
#include "core/expr/text_template.hpp"

namespace hive::expr {
namespace {

/// What a string of the document becomes: JSON, or nothing if it stays.
struct replacement {
  std::string json;
  bool is_nothing = false;  // a member with it is left out
};

using replace_string = std::function<result<replacement>(const text_template&, const json_place&)>;

/// Copies a document, with other strings in it. The failure's field collects the place; recursion ends at
/// json_depth_max.
class document_copier {
 public:
  document_copier(std::string_view json, const replace_string& replace)
      : json_(json), scanner_(json), replace_(replace) {}

  result<std::string> copy() {
    auto copied = any(0);
    if (copied && !scanner_.is_at_end()) copied = scanner_.refuse("unexpected text after the value");
    if (!copied) return placed(copied.failure());
    return std::move(out_ += json_.substr(copied_));
  }

 private:
  static error placed(error failure) {
    std::string place = std::exchange(failure.field, {});
    if (place.starts_with('.')) place.erase(0, 1);
    if (!place.empty()) failure.message = place + ": " + failure.message;
    return failure;
  }

  static error within(const std::string& place, error failure) {
    failure.field.insert(0, place);
    return failure;
  }

  /// Copies what was read and not yet copied, up to `end`.
  void copy_to(std::size_t end) {
    if (end > copied_) out_ += json_.substr(copied_, end - copied_);
    copied_ = end;
  }

  /// False if what was read is nothing.
  result<bool> any(std::size_t depth) {
    if (depth > json_depth_max) return scanner_.refuse("lists and maps are nested more than 64 levels deep");
    const char first = scanner_.peek();
    if (first == '{') return object(depth);
    if (first == '[') return array(depth);
    if (first == '"') return string(depth);
    const bool is_number = first == '-' || is_digit(first);
    const auto read = is_number ? scanner_.number() : scanner_.word();
    return read ? result<bool>{true} : read.failure();
  }

  result<bool> string(std::size_t depth) {
    copy_to(scanner_.offset());
    const auto text = scanner_.string();
    if (!text) return text.failure();
    if (text->find("${{") == std::string::npos) return true;
    const auto parsed = text_template::parse(*text);
    if (!parsed) return parsed.failure();
    place_.depth = depth;
    const auto replaced = replace_(*parsed, place_);
    if (!replaced) return replaced.failure();
    out_ += replaced->json;
    copied_ = scanner_.offset();
    return !replaced->is_nothing;
  }

  result<bool> array(std::size_t depth) {
    scanner_.take('[');
    if (scanner_.take(']')) return true;
    std::size_t index = 0;
    do {
      if (depth == 1) place_.index = index;
      const auto element = any(depth + 1);
      if (!element) return within("[" + std::to_string(index) + "]", element.failure());
      ++index;
    } while (scanner_.take(','));
    return scanner_.take(']') ? result<bool>{true} : scanner_.refuse("expected ',' or ']'");
  }

  result<bool> object(std::size_t depth) {
    scanner_.take('{');
    if (scanner_.take('}')) return true;
    bool has_members = false;
    do {
      copy_to(scanner_.offset() - 1);  // without the comma or brace, which depends on what is left out
      const std::size_t begin = out_.size();
      auto kept = member(depth);
      if (!kept) return kept;
      if (!*kept) out_.resize(begin);
      if (*kept) out_[begin] = has_members ? ',' : '{';
      has_members |= *kept;
    } while (scanner_.take(','));
    if (!scanner_.take('}')) return scanner_.refuse("expected ',' or '}'");
    if (!has_members) out_ += '{';
    return true;
  }

  result<bool> member(std::size_t depth) {
    if (scanner_.peek() != '"') return scanner_.refuse("expected a key in double quotes");
    const auto key = scanner_.string();
    if (!key) return key.failure();
    if (!scanner_.take(':')) return scanner_.refuse("expected ':'");
    if (depth == 0) place_ = {*key};
    auto kept = any(depth + 1);
    if (!kept) return within(place_of(*key), kept.failure());
    copy_to(scanner_.offset());
    return kept;
  }

  static std::string place_of(const std::string& key) {
    const bool is_name = !key.empty() && std::all_of(key.begin(), key.end(), is_name_part);
    return is_name ? "." + key : "['" + std::string{cut_utf8(key, 64)} + "']";
  }

  std::string_view json_;
  json_scanner scanner_;
  const replace_string& replace_;
  json_place place_;
  std::string out_;
  std::size_t copied_ = 0;  // bytes of json_ that are in out_, or replaced
};

}  // namespace

/// Also where $ or { is escaped.
bool may_have_templates(std::string_view json) {
  static constexpr std::array<std::string_view, 4> signs{"${{", "\\u0024", "\\u007b", "\\u007B"};
  return std::any_of(signs.begin(), signs.end(),
                     [json](std::string_view sign) { return json.find(sign) != std::string_view::npos; });
}

result<std::vector<std::vector<std::string>>> check_json_template(std::string_view json, const reference_check& check,
                                                                  const type_lookup& types) {
  if (!is_utf8(json)) return error{errc::invalid_argument, "the JSON is not UTF-8", {}};
  reference_list paths;
  const replace_string collect = [&](const text_template& found, const json_place&) -> result<replacement> {
    const auto checked = check ? found.check_references(check, types) : result<void>{};
    if (!checked) return checked.failure();
    for (const auto& path : found.references()) paths.add(path);
    return replacement{};
  };
  const auto copied = document_copier{json, collect}.copy();
  if (!copied) return copied.failure();
  return std::move(paths).take();
}

result<std::string> fill_json_template(std::string_view json, scope& from, budget& cost, whole_double form) {
  const template_filler evaluate = [&](const text_template& found, const json_place&) {
    return found.evaluate(from, cost);
  };
  return fill_json_template(json, evaluate, cost, form);
}

result<std::string> fill_json_template(std::string_view json, const template_filler& fill, budget& cost,
                                       whole_double form) {
  if (!may_have_templates(json)) return std::string{json};
  if (!is_utf8(json)) return error{errc::invalid_argument, "the JSON is not UTF-8", {}};
  if (!cost.spend_bytes(json.size())) return out_of_work(cost);
  std::uint64_t filled_in = 0;
  const replace_string replace = [&](const text_template& found, const json_place& place) -> result<replacement> {
    const auto what = fill(found, place);
    if (!what) return what.failure();
    if (!pay_for_text(*what, cost)) return out_of_work(cost);
    replacement made{write_json(*what, form), what->is_null()};
    filled_in += made.json.size();
    if (!cost.spend_bytes(made.json.size())) return out_of_work(cost);
    if (!cost.has_room(filled_in)) return out_of_room(cost);
    return made;
  };
  return document_copier{json, replace}.copy();
}

}  // namespace hive::expr
