#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/sha256.hpp"
#include "core/records/file_rows.hpp"

/// The digests in v1::Lineage. Each has a half for values and a half for files, so that `explain` can say which of the
/// two has changed. They are stored, so what is hashed changes only with a new rules level.
namespace hive::core {

inline constexpr std::size_t digest_half_bytes = 20;

/// Appends a text with its length, so that no sequence of texts can imitate another.
inline void add_sized(std::string& to, std::string_view text) {
  to += std::to_string(text.size());
  to += ':';
  to += text;
}

inline std::string_view values_half(std::string_view digest) { return digest.substr(0, digest_half_bytes); }
/// Empty if the digest covers no file.
inline std::string_view files_half(std::string_view digest) { return digest.substr(values_half(digest).size()); }

class lineage_digest {
 public:
  void add_value(std::string_view text) { add_sized(values_, text); }
  void add_file(std::string_view name, std::string_view content) {
    add_sized(files_, name);
    add_sized(files_, content);
  }
  /// Adds another digest. An empty one adds nothing.
  void add_digest(std::string_view name, std::string_view digest) {
    if (digest.empty()) return;
    add_value(name);
    add_value(values_half(digest));
    if (!files_half(digest).empty()) add_file(name, files_half(digest));
  }
  /// Empty if nothing was added.
  [[nodiscard]] std::string finish() const {
    if (values_.empty() && files_.empty()) return {};
    std::string digest = sha256_bytes(values_);
    digest.resize(digest_half_bytes);
    if (!files_.empty()) digest.append(sha256_bytes(files_), 0, digest_half_bytes);
    return digest;
  }

 private:
  std::string values_;
  std::string files_;
};

/// The row of table::cache with the sum of the shares of an array's items, or of a sub-plan's steps.
inline std::string share_sum_row(std::uint64_t array_or_plan) {
  return cache_row_key(cache_row::share_sum, key{}.u64(array_or_plan));
}
inline std::string share_sum_row(const v1::TaskStatus& member) {
  return share_sum_row(views::is_item(member) ? member.array_id() : member.plan_id());
}

/// Adds a share to a sum, or takes it out again. The sum is an exclusive or, so the order in which tasks end does not
/// matter. A sum of no shares is empty.
inline void toggle_share(std::string& sum, std::string_view share) {
  sum.resize(std::max(sum.size(), share.size()));
  for (std::size_t i = 0; i < share.size(); ++i) sum[i] = static_cast<char>(sum[i] ^ share[i]);
  sum.erase(sum.find_last_not_of('\0') + 1);
}

}  // namespace hive::core
