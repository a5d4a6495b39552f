#pragma once

#include <array>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <string>
#include <string_view>

#include "tests/core/model/random_source.hpp"

namespace hive::test::mixed {

/// The random choices of one history. Compilers evaluate arguments and operands in different orders, so an expression
/// may roll more than once only inside braces.
class dice : public random_source {
 public:
  explicit dice(std::uint64_t seed) : random_source(seed), seed_(seed) {}

  /// True about once in `count` calls. Each seed turns some features off and makes others three times as frequent,
  /// because faults that need two or three features at once hardly show in an even mix.
  bool wants(std::string_view feature, std::uint64_t count) {
    std::uint64_t hash = seed_;
    for (const char letter : feature) hash = hash * 131 + static_cast<unsigned char>(letter);
    constexpr std::array<std::uint64_t, 4> weights{0, 1, 1, 3};
    return below(count) < weights.at(random_source{hash}.below(weights.size()));
  }

  int between(int first, int last) {
    const int count = last - first + 1;
    return first + static_cast<int>(below(static_cast<std::uint64_t>(count)));
  }

  template <class Value>
  Value one_of(std::initializer_list<Value> values) {
    return element_of(values);
  }
  std::string text(std::initializer_list<std::string> values) { return element_of(values); }

  /// `values` must not be empty.
  template <class Values>
  const typename Values::value_type& element_of(const Values& values) {
    return *std::next(values.begin(), static_cast<std::ptrdiff_t>(below(values.size())));
  }

 private:
  std::uint64_t seed_;
};

/// Joins the parts, which are evaluated from left to right.
inline std::string concat(std::initializer_list<std::string_view> parts) {
  std::string text;
  for (const std::string_view part : parts) text += part;
  return text;
}

}  // namespace hive::test::mixed
