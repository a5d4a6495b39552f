#pragma once

#include <algorithm>
#include <chrono>
#include <limits>
#include <stdexcept>

#include "client/json_stream.hpp"
#include "client/reflection.hpp"

/// Inputs, results, signals and the values of steps travel as JSON, in the forms that Python's SDK uses:
///
///   C++                               JSON                               Python
///   a plain struct                    an object with its members' names  parameters, or a dataclass
///   bool, integers, float, double     true, 12, 12.5                     bool, int, float
///   std::string                       a string; it must be UTF-8         str
///   std::optional                     null; an empty member is left out  X | None = None
///   std::vector, std::array           a list                             list
///   std::set                          a list, in the set's order         set
///   std::pair, std::tuple             a list                             tuple
///   std::map, std::unordered_map      an object, in a stable order       dict
///   an enum class                     the name of its value              an Enum whose values are those names
///   std::chrono::duration             "P2DT3.5S"                         timedelta
///   std::chrono::sys_time             "2030-01-31T09:00:00Z"             datetime with a time zone
///   std::vector<std::byte>            a string in base64                 bytes
///   hive::file                        {"$file": HASH, "bytes": N}        File
///   hive::raw_json                    itself                             Any
///
/// A plain struct has up to 32 public members, and no constructor, base class, pointer, reference or C array. It may
/// contain itself, in a vector or map. A map's keys are strings, integers or enums. An enum's values are from -128 to
/// 255. A value has at most 200 levels. For any other type, specialize hive::codec.
///
/// Nothing is cut off or filled in: 12.5 is no int, 1.5 s are no std::chrono::seconds, and only a std::optional member
/// may be absent. An input refuses unknown members. Results and nested structs ignore them, as in Python, so that their
/// writer can add one first. All functions here are thread-safe.
namespace hive {

/// A value does not fit its type, or has no JSON form. what() reads "payload.lines[2].cents: must be an integer ...".
class bad_value : public std::invalid_argument {
 public:
  bad_value(std::string_view path, std::string_view problem);
  /// The part at fault, such as "payload.lines[2].cents".
  [[nodiscard]] std::string_view path() const noexcept;
  /// The message without the path.
  [[nodiscard]] std::string_view problem() const noexcept;

 private:
  std::size_t path_size_;
};

/// Any JSON value, as text. It is validated, and keeps its digits and the order of its keys.
struct raw_json {
  std::string text = "null";
  friend bool operator==(const raw_json&, const raw_json&) = default;
};

/// A file or folder in the cluster's file store. It is kept for as long as a task names it, and for at least a day.
struct file {
  /// Identifies the content: a SHA-256 in 64 hexadecimal digits.
  std::string tree;
  /// The size of the file, or of all files in the folder.
  std::uint64_t bytes = 0;
  friend bool operator==(const file&, const file&) = default;
};

/// Specialize this to store a type as another one that hive knows. It also overrides the forms above. Either function
/// refuses a value by throwing a std::exception, whose message then gets the value's path.
///
///   template <>
///   struct hive::codec<std::filesystem::path> {
///     static std::string encode(const std::filesystem::path& path) { return path.string(); }
///     static std::filesystem::path decode(std::string text) { return text; }
///   };
template <class T>
struct codec {
  using is_unspecialized = void;
};

/// The JSON form of a value. Equal values give equal text. Throws bad_value, whose path begins with `path`.
template <class T>
[[nodiscard]] std::string encode(const T& value, std::string_view path = "value");

/// The value that `json` stands for. Empty text counts as null, and void accepts anything. Throws bad_value, whose path
/// begins with `path`.
template <class T>
T decode(std::string_view json, std::string_view path = "value");

/// Like decode(), for the payload of a task. A struct refuses unknown members, and takes no payload for `{}`.
template <class T>
T decode_input(std::string_view json);

namespace detail {

template <class T, template <class...> class Template>
inline constexpr bool is_a = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool is_a<Template<Arguments...>, Template> = true;

template <class T>
inline constexpr bool is_std_array = false;
template <class Item, std::size_t Size>
inline constexpr bool is_std_array<std::array<Item, Size>> = true;

template <class T, class... Choices>
inline constexpr bool is_one_of = (std::is_same_v<T, Choices> || ...);

template <class T>
inline constexpr bool is_integer = is_one_of<T, signed char, short, int, long, long long, unsigned char, unsigned short,
                                             unsigned, unsigned long, unsigned long long>;

template <class T>
concept has_codec = !requires {
  typename codec<T>::is_unspecialized;
};

template <class T>
concept unique_map = requires(T map, typename T::key_type key) {
  map.try_emplace(key, std::move(map.at(key)));
};

/// A hash set is left out, because a replay compares the order of its items.
template <class T>
concept ordered_set = std::is_same_v<typename T::key_compare, typename T::value_compare>;

/// Whether T becomes an object with a field for each member.
template <class T>
inline constexpr bool is_stored_by_member =
    std::is_aggregate_v<T> && !has_codec<T> && !is_std_array<T> && !is_one_of<T, raw_json, file>;

template <class T>
using stored_type = std::remove_cvref_t<decltype(codec<T>::encode(std::declval<const T&>()))>;

template <class T>
stored_type<T> to_stored(const T& value) try {
  return codec<T>::encode(value);
} catch (...) {
  rethrow_from_codec();
}

template <class T>
T from_stored(stored_type<T> stored) try {
  return codec<T>::decode(std::move(stored));
} catch (...) {
  rethrow_from_codec();
}

template <class Enum, int First, int... Offset>
const char* spell_values(std::integer_sequence<int, Offset...> /*all*/) {
  // For a plain enum, the casts would add a second error to that of names_of().
  if constexpr (requires { Enum{0}; }) return spelled<Enum, static_cast<Enum>(First + Offset)...>();
  return "";
}

template <class Enum>
const enum_names& names_of() {
  using limits = std::numeric_limits<std::underlying_type_t<Enum>>;
  static_assert(
      requires { Enum{0}; }, "hive cannot list the values of this enum: make it an enum class");
  constexpr int first = limits::is_signed ? -128 : 0;
  constexpr int end = 1 << std::min(limits::digits, 8);
  // Never destroyed, because a worker's threads may outlive main().
  static const auto* const names =
      new enum_names{spell_values<Enum, first>(std::make_integer_sequence<int, end - first>{}), first};
  return *names;
}

template <class T>
constexpr time_scale scale_of() {
  using tick = std::ratio_divide<typename T::period, std::nano>;
  using limits = std::numeric_limits<typename T::rep>;
  static_assert(limits::is_integer && limits::digits < 64 && tick::den == 1,
                "hive stores times as whole nanoseconds: use a duration such as std::chrono::microseconds");
  if constexpr (is_a<T, std::chrono::time_point>) {
    static_assert(std::is_same_v<typename T::clock, std::chrono::system_clock>,
                  "only the times of std::chrono::system_clock mean the same in another process");
  }
  return {tick::num, static_cast<std::int64_t>(limits::min()), static_cast<std::int64_t>(limits::max())};
}

template <class Key>
std::string to_key(const Key& key) {
  if constexpr (has_codec<Key>) {
    return detail::to_key(detail::to_stored(key));
  } else if constexpr (std::is_enum_v<Key>) {
    return std::string{names_of<Key>().name_of(static_cast<std::int64_t>(key))};
  } else if constexpr (is_integer<Key>) {
    return std::to_string(key);
  } else {
    static_assert(std::is_same_v<Key, std::string>, "the keys of a map must be strings, integers or enums");
    return key;
  }
}

template <class Key>
Key from_key(const std::string& key) {
  if constexpr (has_codec<Key>) {
    return from_stored<Key>(from_key<stored_type<Key>>(key));
  } else if constexpr (std::is_enum_v<Key>) {
    return static_cast<Key>(names_of<Key>().value_of(key));
  } else if constexpr (is_integer<Key>) {
    return hive::decode<Key>(key, "");
  } else {
    static_assert(std::is_same_v<Key, std::string>, "the keys of a map must be strings, integers or enums");
    return key;
  }
}

template <class T>
void write_value(json_writer& to, const T& value);

template <class T>
void write_entry(json_writer& to, std::string_view name, const T& value) try {
  to.key(name);
  detail::write_value(to, value);
} catch (const bad_value&) {
  rethrow_in_member(name);
}

template <class T>
void write_member(json_writer& to, std::string_view name, const T& value) {
  if constexpr (is_a<T, std::optional>) {
    if (!value) return;
  }
  detail::write_entry(to, name, value);
}

template <class T, std::size_t... Index>
void write_struct(json_writer& to, const T& value, std::index_sequence<Index...> /*all*/) {
  [[maybe_unused]] const auto members = detail::members_of(value);
  to.open('{');
  (detail::write_member(to, member_names<T>[Index], *std::get<Index>(members)), ...);
  to.close('}');
}

template <class List>
void write_list(json_writer& to, const List& list) {
  to.open('[');
  std::size_t index = 0;
  try {
    const auto write_item = [&](const auto& item) {
      detail::write_value(to, item);
      ++index;
    };
    if constexpr (is_a<List, std::pair> || is_a<List, std::tuple>) {
      std::apply([&](const auto&... items) { (write_item(items), ...); }, list);
    } else {
      for (const typename List::value_type& item : list) write_item(item);
    }
  } catch (const bad_value&) {
    rethrow_in_item(index);
  }
  to.close(']');
}

/// A replay compares digests of this text, so a hash table's order must not show.
template <class Map>
void write_map(json_writer& to, const Map& map) {
  std::vector<std::pair<std::string, const typename Map::mapped_type*>> entries;
  entries.reserve(map.size());
  for (const auto& [key, value] : map) entries.emplace_back(detail::to_key(key), std::addressof(value));
  if constexpr (!requires { typename Map::key_compare; }) std::sort(entries.begin(), entries.end());
  to.open('{');
  for (const auto& [key, value] : entries) detail::write_entry(to, key, *value);
  to.close('}');
}

template <class T>
void write_value(json_writer& to, const T& value) {
  if constexpr (has_codec<T>) {
    detail::write_value(to, detail::to_stored(value));
  } else if constexpr (std::is_same_v<T, bool>) {
    to.literal(value ? "true" : "false");
  } else if constexpr (is_integer<T>) {
    to.number(std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>{value});
  } else if constexpr (is_one_of<T, float, double>) {
    to.number(value);
  } else if constexpr (is_one_of<T, std::string, std::string_view, const char*>) {
    to.text(value);
  } else if constexpr (std::is_enum_v<T>) {
    to.text(names_of<T>().name_of(static_cast<std::int64_t>(value)));
  } else if constexpr (is_a<T, std::chrono::duration>) {
    to.time_span(value.count(), scale_of<T>());
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    to.time(value.time_since_epoch().count(), scale_of<T>());
  } else if constexpr (std::is_same_v<T, std::vector<std::byte>>) {
    to.binary(value);
  } else if constexpr (std::is_same_v<T, raw_json>) {
    to.raw(value.text);
  } else if constexpr (std::is_same_v<T, file>) {
    to.file_reference(value.tree, value.bytes);
  } else if constexpr (is_a<T, std::optional>) {
    static_assert(!is_a<typename T::value_type, std::optional>, "JSON has only one null: use one std::optional");
    value ? detail::write_value(to, *value) : to.literal("null");
  } else if constexpr (is_a<T, std::vector> || is_std_array<T> || ordered_set<T> || is_a<T, std::pair> ||
                       is_a<T, std::tuple>) {
    detail::write_list(to, value);
  } else if constexpr (unique_map<T>) {
    detail::write_map(to, value);
  } else if constexpr (check_struct<T>()) {
    detail::write_struct(to, value, member_indices<T>{});
  }
}

template <class T>
T read_value(json_reader& from);

template <class T>
void read_member(json_reader& from, std::string_view name, std::optional<T>& found) try {
  if (found) refuse("is given twice");
  found.emplace(read_value<T>(from));
} catch (const bad_value&) {
  rethrow_in_member(name);
}

template <class T>
T required(std::string_view name, std::optional<T>& found) {
  if (found) return std::move(*found);
  if constexpr (is_a<T, std::optional>) return std::nullopt;
  throw bad_value{"." + std::string{name}, "is missing"};
}

/// Builds the struct from its members, so that none of them needs a default constructor, and no default is used.
template <class T, std::size_t... Index>
T read_struct(json_reader& from, std::index_sequence<Index...> /*all*/) {
  const auto& names = member_names<T>;
  [[maybe_unused]] std::tuple<std::optional<member_type<T, Index>>...> found;
  from.open_object();
  for (auto next = from.next_member(names); next < names.size(); next = from.next_member(names)) {
    ((next == Index ? detail::read_member(from, names[Index], std::get<Index>(found)) : void()), ...);
  }
  return T{detail::required(names[Index], std::get<Index>(found))...};
}

template <class List>
List read_list(json_reader& from) {
  List list{};
  std::size_t index = 0;
  from.open_list();
  try {
    for (; from.has_item(); ++index) {
      if constexpr (is_std_array<List>) {
        if (index == list.size()) refuse("is one item too many");
        list[index] = read_value<typename List::value_type>(from);
      } else {
        list.insert(list.end(), read_value<typename List::value_type>(from));
        if (list.size() == index) refuse("is given twice");
      }
    }
    if (index < list.size()) refuse("is missing");
  } catch (const bad_value&) {
    rethrow_in_item(index);
  }
  return list;
}

template <class Tuple, std::size_t... Index>
Tuple read_tuple(json_reader& from, std::index_sequence<Index...> /*all*/) {
  std::size_t index = 0;
  [[maybe_unused]] const auto at_item = [&](std::size_t next) -> json_reader& {
    index = next;
    if (!from.has_item()) refuse("is missing");
    return from;
  };
  from.open_list();
  try {
    Tuple items{read_value<std::tuple_element_t<Index, Tuple>>(at_item(Index))...};
    index = sizeof...(Index);
    if (from.has_item()) refuse("is one item too many");
    return items;
  } catch (const bad_value&) {
    rethrow_in_item(index);
  }
}

template <class Map>
Map read_map(json_reader& from) {
  Map map;
  from.open_object();
  while (const auto name = from.next_key()) {
    try {
      auto key = from_key<typename Map::key_type>(*name);
      if (!map.try_emplace(std::move(key), read_value<typename Map::mapped_type>(from)).second)
        refuse("is given twice");
    } catch (const bad_value&) {
      rethrow_in_member(*name);
    }
  }
  return map;
}

template <class T>
T read_value(json_reader& from) {
  if constexpr (has_codec<T>) {
    return from_stored<T>(read_value<stored_type<T>>(from));
  } else if constexpr (std::is_same_v<T, bool>) {
    return from.boolean();
  } else if constexpr (is_integer<T> && std::is_signed_v<T>) {
    return static_cast<T>(from.integer(std::numeric_limits<T>::min(), std::numeric_limits<T>::max()));
  } else if constexpr (is_integer<T>) {
    return static_cast<T>(from.unsigned_integer(std::numeric_limits<T>::max()));
  } else if constexpr (is_one_of<T, float, double>) {
    T value{};
    from.number(value);
    return value;
  } else if constexpr (std::is_same_v<T, std::string>) {
    return from.text();
  } else if constexpr (is_one_of<T, std::string_view, const char*>) {
    static_assert(never<T>, "a value must own its text: use std::string");
  } else if constexpr (std::is_enum_v<T>) {
    return static_cast<T>(names_of<T>().value_of(from.text()));
  } else if constexpr (is_a<T, std::chrono::duration>) {
    return T{static_cast<typename T::rep>(from.time_span(scale_of<T>()))};
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    return T{typename T::duration{static_cast<typename T::rep>(from.time(scale_of<T>()))}};
  } else if constexpr (std::is_same_v<T, std::vector<std::byte>>) {
    return from.binary();
  } else if constexpr (std::is_same_v<T, raw_json>) {
    return {std::string{from.raw()}};
  } else if constexpr (std::is_same_v<T, file>) {
    file value;
    from.file_reference(value.tree, value.bytes);
    return value;
  } else if constexpr (is_a<T, std::optional>) {
    static_assert(!is_a<typename T::value_type, std::optional>, "JSON has only one null: use one std::optional");
    return from.take_null() ? T{} : T{std::in_place, read_value<typename T::value_type>(from)};
  } else if constexpr (is_a<T, std::vector> || is_std_array<T> || ordered_set<T>) {
    return read_list<T>(from);
  } else if constexpr (is_a<T, std::pair> || is_a<T, std::tuple>) {
    return read_tuple<T>(from, std::make_index_sequence<std::tuple_size_v<T>>{});
  } else if constexpr (unique_map<T>) {
    return read_map<T>(from);
  } else if constexpr (check_struct<T>()) {
    return read_struct<T>(from, member_indices<T>{});
  } else {
    refuse("cannot be read");  // Keeps a warning about the missing return out of the compiler's error.
  }
}

template <class T>
T read_document(std::string_view json, std::string_view path, bool is_input) {
  if constexpr (!std::is_void_v<T>) {
    std::optional<T> value;
    const auto consume = [](json_reader& from, void* into) {
      static_cast<std::optional<T>*>(into)->emplace(read_value<T>(from));
    };
    json_reader::read(json, path, is_input, consume, &value);
    return std::move(*value);
  }
}

}  // namespace detail

template <class T>
std::string encode(const T& value, std::string_view path) try {
  detail::json_writer to;
  if constexpr (std::is_same_v<std::decay_t<T>, char*>) {
    to.text(value);
  } else {
    detail::write_value(to, value);
  }
  return to.finish();
} catch (const bad_value&) {
  detail::rethrow_in(path);
}

template <class T>
T decode(std::string_view json, std::string_view path) {
  return detail::read_document<T>(json, path, false);
}

template <class T>
T decode_input(std::string_view json) {
  return detail::read_document<T>(json, "payload", true);
}

}  // namespace hive
