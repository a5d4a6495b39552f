#pragma once

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <vector>

namespace hive::metrics {

/// Histograms of durations have so many buckets. Each ends a quarter above the one before it.
constexpr std::size_t duration_buckets = 120;
std::size_t bucket_of(std::int64_t duration_ms);
/// The longest duration in a bucket, in milliseconds.
std::uint64_t end_of_bucket(std::size_t bucket);

/// A histogram of durations that stores only the buckets in use.
class duration_counts {
 public:
  void add(std::int64_t duration_ms) { add_to(bucket_of(duration_ms), 1); }
  void add(const duration_counts& other);

  [[nodiscard]] std::uint64_t total() const;
  /// How many durations, rounded up, are at least this long.
  [[nodiscard]] std::uint64_t count_from(std::int64_t duration_ms) const;
  /// Rounded up by at most 25%. 0 if the histogram is empty.
  [[nodiscard]] std::int64_t percentile_ms(std::uint64_t percent) const;

  void save(std::ostream& out) const;
  /// Adds what save() wrote. False if the text has another form.
  bool load(std::istream& in);

 private:
  struct entry {
    std::uint32_t bucket = 0;
    std::uint32_t count = 0;  // stops at its maximum
  };

  /// Searches from the entry `at` on, and returns the index of the bucket's entry.
  std::size_t add_to(std::size_t bucket, std::uint64_t count, std::size_t at = 0);

  std::vector<entry> entries_;  // by bucket
};

}  // namespace hive::metrics
