#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hive {
class json_scanner;
enum class json_token : std::uint8_t;
}  // namespace hive

// The part of values.hpp that does not depend on the user's types, and so is compiled only once. Every call throws
// bad_value for what does not fit. Nothing here is for users.
namespace hive::detail {

/// The names of an enum's values.
class enum_names {
 public:
  /// `spelling` ends with a list of consecutive values that begins at `first`, as the compiler writes them.
  enum_names(std::string_view spelling, std::int64_t first);
  [[nodiscard]] std::string_view name_of(std::int64_t value) const;
  [[nodiscard]] std::int64_t value_of(std::string_view name) const;

 private:
  std::vector<std::pair<std::int64_t, std::string_view>> names_;
};

/// How a duration or time counts: in ticks of `tick_ns`, from `min` to `max`.
struct time_scale {
  std::int64_t tick_ns;
  std::int64_t min;
  std::int64_t max;
};

/// Writes compact JSON, and places the commas.
class json_writer {
 public:
  void literal(std::string_view json);
  void number(std::int64_t value);
  void number(std::uint64_t value);
  void number(double value);
  void number(float value);
  void text(std::string_view value);
  void text(const char* value);
  void binary(std::span<const std::byte> value);
  void time_span(std::int64_t ticks, time_scale scale);
  void time(std::int64_t ticks, time_scale scale);
  void raw(std::string_view json);
  void file_reference(std::string_view tree, std::uint64_t size);
  void open(char bracket);
  void key(std::string_view name);
  void close(char bracket);
  [[nodiscard]] std::string finish() { return std::move(json_); }

 private:
  void separate();

  std::string json_;
  std::size_t depth_ = 0;
};

/// Reads JSON in one pass, without building a tree.
class json_reader {
 public:
  using consumer = void (*)(json_reader& from, void* into);
  /// Lets `consume` read the one value in `json`. With `is_input`, the outermost struct refuses unknown members.
  static void read(std::string_view json, std::string_view path, bool is_input, consumer consume, void* into);

  /// Takes a null if one comes next.
  bool take_null();
  bool boolean();
  std::int64_t integer(std::int64_t min, std::int64_t max);
  std::uint64_t unsigned_integer(std::uint64_t max);
  void number(double& value);
  void number(float& value);
  std::string text();
  std::vector<std::byte> binary();
  std::int64_t time_span(time_scale scale);
  std::int64_t time(time_scale scale);
  std::string_view raw();
  void file_reference(std::string& tree, std::uint64_t& size);
  void open_list();
  void open_object();
  /// Each of these three closes its list or object when nothing more comes.
  bool has_item();
  std::optional<std::string> next_key();
  /// The index of the next key in `names`, or names.size() at the end.
  std::size_t next_member(std::span<const std::string_view> names);

 private:
  json_reader(json_scanner& scanner, bool is_input);
  std::string_view take();
  std::string_view take(json_token wanted, const char* description);
  [[noreturn]] void expected(const std::string& description) const;

  json_scanner& scanner_;
  bool is_input_;
  json_token next_;
  std::size_t depth_ = 0;
  const char* taken_end_ = nullptr;
};

[[noreturn]] void refuse(std::string_view problem);
/// In a catch block: throws the bad_value again, with one more part at the front of its path. So a path costs nothing
/// until it is needed.
[[noreturn]] void rethrow_in(std::string_view path);
[[noreturn]] void rethrow_in_member(std::string_view name);
[[noreturn]] void rethrow_in_item(std::size_t index);
/// In a catch block: throws what a codec has thrown as a bad_value.
[[noreturn]] void rethrow_from_codec();

}  // namespace hive::detail
