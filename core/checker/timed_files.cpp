#include "core/checker/timed_files.hpp"

#include <iterator>
#include <utility>

#include "core/records/timer_rows.hpp"

namespace hive::core::views {

bool timed_files::contains(file_timer kind, std::string_view hash) {
  const std::string timer = static_cast<char>(kind) + std::string{hash};
  if (!covers(timer)) load_from(timer);
  return timers_.contains(timer);
}

void timed_files::load_from(const std::string& first) {
  timers_.clear();
  begin_ = first;
  end_.reset();
  scan_timers(tables_, [this](std::string_view at, std::string_view value) {
    if (static_cast<timer_kind>(read_number(at, 8, 1)) != timer_kind::files) return true;
    if (value.size() == 1) add(std::string{value});
    for (std::size_t from = 1; from < value.size(); from += hash_digits)
      add(joined(value.substr(0, 1), value.substr(from, hash_digits)));
    return true;
  });
}

void timed_files::add(std::string timer) {
  if (!covers(timer)) return;
  timers_.insert(std::move(timer));
  if (timers_.size() > timers_max_) end_ = std::move(timers_.extract(std::prev(timers_.end())).value());
}

}  // namespace hive::core::views
