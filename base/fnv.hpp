#pragma once

#include <cstdint>
#include <string_view>

// The FNV-1a hash. Its values are stored and compared between releases, so they must never change.
namespace hive {

inline constexpr std::uint64_t fnv1a_basis = 14695981039346656037ULL;
inline constexpr std::uint64_t fnv1a_prime = 1099511628211ULL;

/// The 64-bit hash. To hash several texts as one, pass the previous result as `hash`.
constexpr std::uint64_t fnv1a(std::string_view bytes, std::uint64_t hash = fnv1a_basis) {
  for (const char byte : bytes) hash = (hash ^ static_cast<unsigned char>(byte)) * fnv1a_prime;
  return hash;
}

/// The 32-bit hash.
constexpr std::uint32_t fnv1a_32(std::string_view bytes) {
  std::uint32_t hash = 2166136261U;
  for (const char byte : bytes) hash = (hash ^ static_cast<unsigned char>(byte)) * 16777619U;
  return hash;
}

}  // namespace hive
