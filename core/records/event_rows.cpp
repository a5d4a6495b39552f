#include "core/records/event_rows.hpp"

#include <limits>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "core/records/event_row_format.hpp"
#include "core/records/serialize.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

/// The first byte of a row with several events. No serialized message begins with it.
constexpr char shared_row_mark = '\0';
constexpr std::size_t varint_bytes_max = 10;

event_numbers numbers_of(const v1::Event& event) {
  const v1::TaskEvent& task = event.task();
  return {static_cast<std::uint64_t>(event.time_unix_ms()), task.task_id(), task.step_index(),
          static_cast<std::uint64_t>(task.wait_ms()), static_cast<std::uint64_t>(task.total_ms())};
}

void set_numbers(v1::Event& event, std::uint64_t seq, const event_numbers& numbers) {
  event.set_seq(seq);
  event.set_time_unix_ms(static_cast<std::int64_t>(numbers[0]));
  if (!event.has_task()) return;
  v1::TaskEvent& task = *event.mutable_task();
  task.set_task_id(numbers[1]);
  task.set_step_index(static_cast<std::uint32_t>(numbers[2]));
  // A pattern has ran_ms relative to wait_ms. The two are mostly equal, so run times do not make patterns differ.
  if (task.has_ran_ms() && !task.is_published())
    task.set_ran_ms(task.ran_ms() - task.wait_ms() + static_cast<std::int64_t>(numbers[3]));
  task.set_wait_ms(static_cast<std::int64_t>(numbers[3]));
  task.set_total_ms(static_cast<std::int64_t>(numbers[4]));
}

/// Collects varints on the stack, so that a row grows once for all of them.
class varint_list {
 public:
  void add(std::uint64_t value) { end_ = google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(value, end_); }
  [[nodiscard]] std::string_view bytes() const {
    return {reinterpret_cast<const char*>(bytes_.data()), static_cast<std::size_t>(end_ - bytes_.data())};
  }

 private:
  std::array<std::uint8_t, varint_bytes_max*(1 + std::tuple_size_v<event_numbers>)> bytes_{};
  std::uint8_t* end_ = bytes_.data();
};

/// Walks through the events of a row of either layout, and parses only those that are asked for.
class event_row_cursor {
 public:
  event_row_cursor(std::uint64_t first, std::string_view row)
      : first_(first),
        row_(row),
        is_shared_(row.starts_with(shared_row_mark)),
        in_(reinterpret_cast<const std::uint8_t*>(row.data()), static_cast<int>(row.size())) {
    if (is_shared_) in_.Skip(1);
  }

  /// Moves to the next event; false if there is none.
  bool next() {
    if (is_shared_ ? position() == row_.size() : count_ == 1) return false;
    ++count_;
    pattern_ = is_shared_ ? read_record() : row_;
    return true;
  }
  [[nodiscard]] std::uint64_t seq() const { return first_ + count_ - 1; }
  void parse(v1::Event& event) const {
    if (!event.ParseFromArray(pattern_.data(), static_cast<int>(pattern_.size()))) fail();
    if (is_shared_) set_numbers(event, seq(), numbers_);
  }

 private:
  [[noreturn]] void fail() const {
    throw table_error(errc::data_loss, "table event: event " + std::to_string(seq()) + " cannot be parsed");
  }
  [[nodiscard]] std::size_t position() const { return static_cast<std::size_t>(in_.CurrentPosition()); }
  std::uint64_t read_varint() {
    std::uint64_t value = 0;
    if (!in_.ReadVarint64(&value)) fail();
    return value;
  }
  /// Returns the event's pattern.
  std::string_view read_record() {
    const std::uint64_t index = read_varint();
    if (index > patterns_.size()) fail();
    if (index == patterns_.size()) {
      const std::uint64_t size = read_varint();
      if (size > row_.size() - position()) fail();
      patterns_.push_back(row_.substr(position(), size));
      in_.Skip(static_cast<int>(size));
    }
    for (std::uint64_t& number : numbers_)
      number += static_cast<std::uint64_t>(google::protobuf::internal::WireFormatLite::ZigZagDecode64(read_varint()));
    return patterns_[index];
  }

  std::uint64_t first_;
  std::string_view row_;
  bool is_shared_;
  google::protobuf::io::CodedInputStream in_;
  std::uint64_t count_ = 0;
  std::vector<std::string_view> patterns_;
  std::string_view pattern_;
  event_numbers numbers_{};
};

}  // namespace

// ---- writing

void split_event::assign(v1::Event& event) {
  const std::uint64_t seq = event.seq();
  numbers = numbers_of(event);
  set_numbers(event, 0, {});
  serialize(event, pattern);
  set_numbers(event, seq, numbers);
}

bool event_row::add(const split_event& event) {
  std::size_t index = 0;
  while (index < patterns_.size() &&
         std::string_view{bytes_.data() + patterns_[index].begin, patterns_[index].size} != event.pattern)
    ++index;
  const bool is_new = index == patterns_.size();
  varint_list head;  // before a new pattern
  varint_list rest;
  (is_new ? head : rest).add(index);
  if (is_new) head.add(event.pattern.size());
  for (std::size_t i = 0; i < last_.size(); ++i) {
    const auto change = static_cast<std::int64_t>(event.numbers[i] - last_[i]);
    rest.add(google::protobuf::internal::WireFormatLite::ZigZagEncode64(change));
  }
  const std::size_t record_bytes = head.bytes().size() + (is_new ? event.pattern.size() : 0) + rest.bytes().size();
  if (bytes_.empty()) {
    bytes_.push_back(shared_row_mark);
  } else if (bytes_.size() + record_bytes > bytes_max) {
    return false;
  }
  if (is_new) {
    bytes_ += head.bytes();
    patterns_.push_back({bytes_.size(), event.pattern.size()});
    bytes_ += event.pattern;
  }
  bytes_ += rest.bytes();
  last_ = event.numbers;
  return true;
}

void event_row::clear() {
  bytes_.clear();
  patterns_.clear();
  last_ = {};
}

// ---- reading

bool is_shared_event_row(std::string_view row) { return row.starts_with(shared_row_mark); }

std::uint64_t count_events(std::uint64_t first, std::string_view row) {
  event_row_cursor cursor{first, row};
  std::uint64_t count = 0;
  while (cursor.next()) ++count;
  return count;
}

bool scan_event_row(std::uint64_t first, std::string_view row, std::uint64_t from, const event_visitor& visit) {
  v1::Event event;
  for (event_row_cursor cursor{first, row}; cursor.next();) {
    if (cursor.seq() < from) continue;
    cursor.parse(event);
    if (!visit(event)) return false;
  }
  return true;
}

void scan_events(const table_reader& tables, std::uint64_t from, const event_visitor& visit) {
  if (from == std::numeric_limits<std::uint64_t>::max()) return;
  std::uint64_t first = from;  // of the row that has that event
  tables.scan_back(table::event, key{}.u64(from + 1), [&](std::string_view at, std::string_view) {
    first = read_u64(at, 0);
    return false;
  });
  tables.scan(table::event, key{}.u64(first), [&](std::string_view at, std::string_view row) {
    return scan_event_row(read_u64(at, 0), row, from, visit);
  });
}

event_span stored_events(const table_reader& tables) {
  event_span all;
  if (const auto first = first_key(tables, table::event)) all.first = read_u64(*first, 0);
  tables.scan_back(table::event, {}, [&](std::string_view at, std::string_view row) {
    all.end = read_u64(at, 0) + count_events(read_u64(at, 0), row);
    return false;
  });
  return all;
}

}  // namespace hive::core
