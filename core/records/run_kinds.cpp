#include "core/records/run_kinds.hpp"

#include <array>
#include <charconv>
#include <string_view>

namespace hive::core {
namespace {

/// Keys go into URLs, headers and file names, so they have no punctuation. Stored keys rely on this form.
template <int Digits, class Number>
char* write_base62(char* out, Number number) {
  constexpr std::string_view digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  constexpr Number base = digits.size();
#pragma GCC unroll 11
  for (int i = 0; i < Digits; ++i, number /= base) *out++ = digits[number % base];
  return out;
}

}  // namespace

std::string step_key_prefix(task_id id, const v1::TaskStatus& status) {
  const std::uint32_t generation = status.journal().generation();
  if (status.seed_high() == 0 && status.seed_low() == 0) return to_string(id) + "/" + std::to_string(generation);
  std::array<char, 32> text{};
  char* end = write_base62<6>(write_base62<11>(text.data(), status.seed_high()), status.seed_low());
  *end++ = '/';
  return {text.data(), std::to_chars(end, text.data() + text.size(), generation).ptr};
}

}  // namespace hive::core
