#pragma once

#include <array>
#include <chrono>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <unordered_map>
#include <vector>

#include "client/values.hpp"

/// A struct with every kind of value except files. test_cpp_values.py has the same one in Python.
namespace every {

enum class color : std::int16_t { red = -128, green = 0, blue = 255 };

/// Has no default constructor, and is stored through a codec.
class even {
 public:
  explicit even(int number) : number_(number) {
    if (number % 2 != 0) throw std::invalid_argument("must be even");
  }
  [[nodiscard]] int number() const { return number_; }
  bool operator==(const even&) const = default;

 private:
  int number_;
};

struct tree {
  std::optional<std::string> label;
  std::vector<tree> branches;
  bool operator==(const tree& other) const { return label == other.label && branches == other.branches; }
};

struct value {
  tree nested;
  bool flag;
  std::int8_t tiny;
  std::int64_t least;
  std::uint64_t most;
  float single;
  double real;
  std::string text;
  std::optional<int> maybe;
  std::vector<std::optional<bool>> answers;
  std::array<int, 2> pair;
  std::map<int, std::string> by_number;
  std::unordered_map<std::string, color> by_name;
  std::chrono::microseconds span;
  std::chrono::sys_time<std::chrono::microseconds> at;
  std::vector<std::byte> data;
  hive::raw_json anything;
  even custom;
  bool operator==(const value&) const = default;
};

}  // namespace every

template <>
struct hive::codec<every::even> {
  static int encode(const every::even& value) { return value.number(); }
  static every::even decode(int number) { return every::even{number}; }
};
