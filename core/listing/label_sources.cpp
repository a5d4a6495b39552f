#include "core/listing/label_sources.hpp"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>
#include <vector>

#include "core/records/record_reader.hpp"
#include "core/records/signature_table.hpp"
#include "core/records/ticket_rows.hpp"
#include "core/tables/bounded_visitor.hpp"

// Bulk changes use narrow_by_labels(), so the candidates that it yields are part of the rules.
namespace hive::core::views {
namespace {

constexpr std::size_t label_chunk_rows = 128;
/// After a read of the index has skipped nothing, this many tasks pass without one. Reading a task is cheaper.
constexpr int unchecked_tasks_max = 16;
constexpr std::uint64_t sorted_candidates_max = 10'000;

/// Reads the index rows of one hash, in chunks. Each row is a range of ids, and they do not overlap.
class label_cursor {
 public:
  label_cursor(const table_reader& tables, std::uint64_t hash, bool newest_first)
      : tables_(tables), hash_(hash), newest_first_(newest_first) {}

  /// The first id, from `id` on in the list's order, that may have the label. Later calls must not go back.
  std::optional<std::uint64_t> first_from(std::uint64_t id) {
    while (!ranges_.empty() && (newest_first_ ? ranges_.front().first > id : ranges_.front().last < id))
      ranges_.pop_front();
    if (ranges_.empty() && has_more_) {
      if (unchecked_left_ > 0) {
        --unchecked_left_;
        return id;
      }
      read_chunk(id);
      if (!ranges_.empty() && ranges_.front().nearest(id) == id) unchecked_left_ = unchecked_tasks_max;
    }
    return ranges_.empty() ? std::nullopt : std::optional{ranges_.front().nearest(id)};
  }

 private:
  struct range {
    std::uint64_t first;
    std::uint64_t last;
    [[nodiscard]] std::uint64_t nearest(std::uint64_t id) const { return std::clamp(id, first, last); }
  };

  void read_chunk(std::uint64_t id) {
    const auto has_hash = [this](std::string_view row) { return read_u64(row, 0) == hash_; };
    const auto add = [this](std::string_view row, std::string_view) {
      ranges_.push_back({read_u64(row, row.size() - 8), read_u64(row, 8)});
      return ranges_.size() < label_chunk_rows;
    };
    const key from = key{}.u64(hash_).u64(id);
    if (newest_first_) {
      // Rows are ordered by their last id, so the one that contains `id` does not come before `from`.
      const auto add_if_it_contains_id = [&](std::string_view row, std::string_view value) {
        if (read_u64(row, row.size() - 8) <= id) add(row, value);
        return false;
      };
      tables_.scan(table::task_label, from, bounded_visitor{has_hash, add_if_it_contains_id});
      tables_.scan_back(table::task_label, from, bounded_visitor{has_hash, add});
    } else {
      tables_.scan(table::task_label, from, bounded_visitor{has_hash, add});
    }
    has_more_ = ranges_.size() == label_chunk_rows;
  }

  const table_reader& tables_;
  std::uint64_t hash_;
  bool newest_first_;
  std::deque<range> ranges_;
  bool has_more_ = true;
  int unchecked_left_ = 0;
};

/// Each call skips at most once, so the caller's bound on candidates also bounds the work in here.
class labeled_tasks final : public task_source {
 public:
  labeled_tasks(const table_reader& tables, std::unique_ptr<task_source> source, const label_list& labels,
                bool newest_first)
      : source_(std::move(source)), newest_first_(newest_first) {
    for (const v1::Label& label : labels) {
      if (label.key().empty()) continue;
      labels_.push_back({{tables, hash_of_label(label, label_owner::task), newest_first},
                         {tables, hash_of_label(label, label_owner::items), newest_first}});
    }
  }

  std::optional<page_position> next() override {
    const auto candidate = source_->next();
    if (!candidate) return std::nullopt;
    std::optional<std::uint64_t> id = candidate->task;
    for (wanted_label& label : labels_) {
      id = earlier(label.tasks.first_from(*id), label.items.first_from(*id));
      if (!id) return std::nullopt;
    }
    if (*id == candidate->task) return candidate;
    source_->skip_to(*id);
    return source_->next();
  }
  [[nodiscard]] std::uint64_t entries_read() const override { return source_->entries_read(); }

 private:
  struct wanted_label {
    label_cursor tasks;
    label_cursor items;
  };

  [[nodiscard]] std::optional<std::uint64_t> earlier(std::optional<std::uint64_t> left,
                                                     std::optional<std::uint64_t> right) const {
    if (!left || !right) return left ? left : right;
    return newest_first_ ? std::max(*left, *right) : std::min(*left, *right);
  }

  std::unique_ptr<task_source> source_;
  bool newest_first_;
  std::vector<wanted_label> labels_;
};

/// Inverted priorities and ids, as in table::ready.
using queue_places = std::set<std::pair<std::uint32_t, std::uint64_t>>;

class sorted_places final : public task_source {
 public:
  sorted_places(queue_places places, std::uint64_t entries_read)
      : places_(std::move(places)), entries_read_(entries_read) {}

  std::optional<page_position> next() override {
    if (places_.empty()) return std::nullopt;
    const auto [priority, id] = places_.extract(places_.begin()).value();
    return page_position{priority, id};
  }
  [[nodiscard]] std::uint64_t entries_read() const override { return entries_read_; }

 private:
  queue_places places_;
  std::uint64_t entries_read_;
};

void add_queue_place(const table_reader& tables, std::uint64_t id, queue_places& places) {
  const auto add_if_ready = [&](std::uint32_t signature, std::int32_t priority, std::uint64_t listed) {
    const key row = key{}.u32(signature).inverted_priority(priority).u64(listed);
    if (tables.get(table::ready, row)) places.emplace(read_u32(row, 4), listed);
  };
  const auto status = read_status(tables, id);
  if (!status) return;
  if (status->state() == v1::TASK_STATE_QUEUED)
    add_if_ready(status->signature_id(), line_priority(*status), id_in_line(tables, id, *status));
  if (!status->is_array()) return;
  if (const auto array = read_record<v1::Array>(tables, table::array, key{}.u64(status->array_id())))
    add_if_ready(array->signature_id(), array->priority(), id);
}

bool can_use_label_index(const label_list& labels) {
  return std::any_of(labels.begin(), labels.end(), [](const v1::Label& label) { return !label.key().empty(); });
}

}  // namespace

std::unique_ptr<task_source> narrow_by_labels(const table_reader& tables, std::unique_ptr<task_source> source,
                                              const label_list& labels, bool newest_first) {
  if (!can_use_label_index(labels)) return source;
  return std::make_unique<labeled_tasks>(tables, std::move(source), labels, newest_first);
}

std::unique_ptr<task_source> queued_tasks_with_labels(const table_reader& tables, const label_list& labels,
                                                      const std::optional<page_position>& behind) {
  if (!can_use_label_index(labels)) return nullptr;
  labeled_tasks source{tables, tasks_in_range(tables, 0, ~std::uint64_t{0}, false), labels, false};
  std::vector<std::uint64_t> ids;
  while (const auto candidate = source.next()) {
    if (ids.size() == sorted_candidates_max) return nullptr;
    ids.push_back(candidate->task);
  }
  queue_places places;
  for (const std::uint64_t id : ids) add_queue_place(tables, id, places);
  if (behind) places.erase(places.begin(), places.upper_bound({behind->inverted_priority, behind->task}));
  return std::make_unique<sorted_places>(std::move(places), ids.size());
}

}  // namespace hive::core::views
