#include "metrics/duration_counts.hpp"

#include <algorithm>
#include <cmath>
#include <istream>
#include <ostream>

namespace hive::metrics {
namespace {

constexpr double bucket_growth = 1.25;

}  // namespace

std::size_t bucket_of(std::int64_t duration_ms) {
  if (duration_ms <= 1) return duration_ms <= 0 ? 0 : 1;
  const double place = std::ceil(std::log(static_cast<double>(duration_ms)) / std::log(bucket_growth));
  return std::min(duration_buckets - 1, static_cast<std::size_t>(place) + 1);
}

std::uint64_t end_of_bucket(std::size_t bucket) {
  return bucket == 0 ? 0 : static_cast<std::uint64_t>(std::pow(bucket_growth, static_cast<double>(bucket - 1)));
}

std::size_t duration_counts::add_to(std::size_t bucket, std::uint64_t count, std::size_t at) {
  while (at < entries_.size() && entries_[at].bucket < bucket) ++at;
  if (at == entries_.size() || entries_[at].bucket != bucket)
    entries_.insert(entries_.begin() + static_cast<std::ptrdiff_t>(at), entry{static_cast<std::uint32_t>(bucket), 0});
  entries_[at].count = static_cast<std::uint32_t>(std::min<std::uint64_t>(entries_[at].count + count, UINT32_MAX));
  return at;
}

void duration_counts::add(const duration_counts& other) {
  std::size_t at = 0;
  for (const entry& one : other.entries_) at = add_to(one.bucket, one.count, at);
}

std::uint64_t duration_counts::total() const {
  std::uint64_t sum = 0;
  for (const entry& one : entries_) sum += one.count;
  return sum;
}

std::uint64_t duration_counts::count_from(std::int64_t duration_ms) const {
  const std::size_t first = bucket_of(duration_ms);
  std::uint64_t sum = 0;
  for (const entry& one : entries_) sum += one.bucket >= first ? one.count : 0;
  return sum;
}

std::int64_t duration_counts::percentile_ms(std::uint64_t percent) const {
  std::uint64_t left = (total() * percent + 99) / 100;
  for (const entry& one : entries_) {
    if (left <= one.count) return static_cast<std::int64_t>(end_of_bucket(one.bucket));
    left -= one.count;
  }
  return 0;
}

void duration_counts::save(std::ostream& out) const {
  out << ' ' << entries_.size();
  for (const entry& one : entries_) out << ' ' << one.bucket << ' ' << one.count;
}

bool duration_counts::load(std::istream& in) {
  std::size_t size = 0;
  for (in >> size; size > 0; --size) {
    entry one;
    if (!(in >> one.bucket >> one.count) || one.bucket >= duration_buckets) return false;
    add_to(one.bucket, one.count);
  }
  return !in.fail();
}

}  // namespace hive::metrics
