#pragma once

#include <concepts>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace hive::expr {

/// null, a boolean, a 64-bit integer, a finite double, a text, a list, or a map from texts in the order of their bytes.
/// Immutable: copies share their contents, so that they are cheap, and several threads may read them.
class value {
 public:
  using list = std::vector<value>;
  using map = std::map<std::string, value>;

  value() = default;
  value(std::same_as<bool> auto what)
      : what_(what) {}                            // NOLINT(google-explicit-constructor): no pointer becomes a bool
  value(std::int64_t what) : what_(what) {}       // NOLINT(google-explicit-constructor)
  value(int what) : what_(std::int64_t{what}) {}  // NOLINT(google-explicit-constructor)
  value(double what) : what_(what) {}             // NOLINT(google-explicit-constructor)
  value(std::string what);                        // NOLINT(google-explicit-constructor)
  value(std::string_view what) : value(std::string{what}) {}  // NOLINT(google-explicit-constructor)
  value(const char* what) : value(std::string{what}) {}       // NOLINT(google-explicit-constructor)
  value(list what);                                           // NOLINT(google-explicit-constructor)
  value(map what);                                            // NOLINT(google-explicit-constructor)
  /// A map that is written in `key_order`, which is empty or has each key once. The order affects nothing else.
  value(map what, std::vector<std::string> key_order);

  /// An integer or double that is written as `text`: 3.10, +49, 007. It calculates and compares by its value.
  /// `is_too_large`: a double only approximates it, because it is an integer beyond 64 bits or exceeds every double.
  static value spelled(const value& number, std::string text, bool is_too_large = false);
  /// Valid JSON that is only passed on. It has none of the types below.
  static value verbatim(std::string json) { return spelled({}, std::move(json)); }
  /// A map's member that has no value for a reason. It is written as null, but selecting it fails with `why`.
  static value unreadable(std::string why);

  [[nodiscard]] bool is_null() const { return std::holds_alternative<std::monostate>(what_) || is_unreadable(); }
  [[nodiscard]] bool is_unreadable() const { return std::holds_alternative<held<reason>>(what_); }
  [[nodiscard]] bool is_bool() const { return std::holds_alternative<bool>(what_); }
  [[nodiscard]] bool is_int() const { return number<std::int64_t>() != nullptr; }
  [[nodiscard]] bool is_double() const { return number<double>() != nullptr; }
  [[nodiscard]] bool is_string() const { return std::holds_alternative<held<std::string>>(what_); }
  [[nodiscard]] bool is_list() const { return std::holds_alternative<held<list>>(what_); }
  [[nodiscard]] bool is_map() const { return std::holds_alternative<held<object>>(what_); }

  /// Each only if the value is one.
  [[nodiscard]] bool as_bool() const { return *std::get_if<bool>(&what_); }
  [[nodiscard]] std::int64_t as_int() const { return *number<std::int64_t>(); }
  [[nodiscard]] double as_double() const { return *number<double>(); }
  [[nodiscard]] const std::string& as_string() const { return (*std::get_if<held<std::string>>(&what_))->what; }
  [[nodiscard]] const list& as_list() const { return (*std::get_if<held<list>>(&what_))->what; }
  [[nodiscard]] const map& as_map() const { return (*std::get_if<held<object>>(&what_))->what.members; }
  [[nodiscard]] const std::string& why_unreadable() const { return (*std::get_if<held<reason>>(&what_))->what.text; }

  /// The text of spelled() or verbatim(); otherwise empty.
  [[nodiscard]] std::string_view spelling() const;
  [[nodiscard]] bool is_too_large() const;

  /// Only for a map. Empty if its keys are written in the order of their bytes.
  [[nodiscard]] const std::vector<std::string>& key_order() const;

  /// Null if it is no map, or has none of this name.
  [[nodiscard]] value member(std::string_view name) const;

  /// What it counts in a budget: 16 for each value in it, and the bytes of its texts and keys. What stands in it twice
  /// counts twice. O(1).
  [[nodiscard]] std::uint64_t bytes() const;

  /// How messages call its type: "a string".
  [[nodiscard]] std::string_view type_name() const;

  static constexpr std::uint64_t bytes_of_one = 16;

 private:
  template <class T>
  struct counted {
    T what;
    std::uint64_t bytes;
  };
  template <class T>
  using held = std::shared_ptr<const counted<T>>;

  struct written {
    std::variant<std::monostate, std::int64_t, double> number;
    std::string text;
    bool is_too_large = false;
  };

  struct object {
    map members;
    std::vector<std::string> key_order;
  };

  struct reason {
    std::string text;
  };

  template <class T>
  [[nodiscard]] const T* number() const {
    const auto* const with_text = std::get_if<held<written>>(&what_);
    return with_text != nullptr ? std::get_if<T>(&(*with_text)->what.number) : std::get_if<T>(&what_);
  }

  std::variant<std::monostate, bool, std::int64_t, double, held<std::string>, held<list>, held<object>, held<written>,
               held<reason>>
      what_;
};

using list = value::list;
using map = value::map;

/// As it stands in a text: null is empty, a string itself, a number as it was spelled, everything else as JSON.
std::string to_text(const value& what);

}  // namespace hive::expr
