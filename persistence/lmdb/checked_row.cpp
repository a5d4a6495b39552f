#include "persistence/lmdb/checked_row.hpp"

#include <endian.h>
#include <xxhash.h>

#include <cstring>

#include "core/tables/keys.hpp"

namespace hive::persistence {
namespace {

static_assert(XXH_VERSION_NUMBER >= 800, "XXH3 gives other results before xxHash 0.8");

/// The lowest bit of a row's checksum.
constexpr std::uint32_t large_row_flag = 1;
constexpr std::size_t stored_key_bytes_max = 511;

std::uint64_t hash_bytes(std::string_view bytes) { return ::XXH3_64bits(bytes.data(), bytes.size()); }

/// `covered` is the value of a small row, or the rest of a large row's header.
std::uint32_t row_checksum(std::string_view key, std::string_view covered, std::uint32_t flag) {
  const std::uint64_t hash = ::XXH3_64bits_withSeed(key.data(), key.size(), hash_bytes(covered) + flag);
  return (static_cast<std::uint32_t>(hash) & ~large_row_flag) | flag;
}

void write_checksum(char* header, std::uint32_t checksum) {
  const std::uint32_t stored = htobe32(checksum);
  std::memcpy(header, &stored, sizeof stored);
}

}  // namespace

void write_row_header(char* header, std::string_view key, std::string_view value, std::uint64_t first_part) {
  if (value.size() <= small_value_bytes_max) return write_checksum(header, row_checksum(key, value, 0));
  core::key fields;
  fields.u64(hash_bytes(value)).u32(static_cast<std::uint32_t>(value.size())).u64(first_part);
  write_checksum(header, row_checksum(key, fields.view(), large_row_flag));
  fields.view().copy(header + small_header_bytes, large_header_bytes - small_header_bytes);
}

// A damaged size may reach beyond the file, so each size is checked before its bytes are read.
std::optional<checked_row> checked_row::parse(std::string_view key, std::string_view stored) {
  if (key.size() > stored_key_bytes_max || stored.size() < small_header_bytes) return std::nullopt;
  std::uint32_t checksum = 0;
  std::memcpy(&checksum, stored.data(), sizeof checksum);
  checksum = be32toh(checksum);
  stored.remove_prefix(small_header_bytes);
  if ((checksum & large_row_flag) == 0) {
    if (stored.size() > small_value_bytes_max || checksum != row_checksum(key, stored, 0)) return std::nullopt;
    return checked_row{stored, stored.size()};
  }
  const std::string_view fields = stored.substr(0, large_header_bytes - small_header_bytes);
  if (checksum != row_checksum(key, fields, large_row_flag)) return std::nullopt;
  const checked_row row{stored.substr(fields.size()), core::read_u32(fields, 8), core::read_u64(fields, 0),
                        core::read_u64(fields, 12)};
  if (row.value.size() != (row.first_part == 0 ? row.value_bytes : 0)) return std::nullopt;
  return row;
}

bool checked_row::matches(std::string_view whole) const {
  return whole.size() == value_bytes && hash_bytes(whole) == value_hash;
}

}  // namespace hive::persistence
