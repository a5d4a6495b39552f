#include "core/tables/undo_log.hpp"

#include <span>
#include <utility>

namespace hive::core {

void undo_log::clear() {
  changes_.clear();
  bytes_.clear();
  for (auto* memory : {&task_status_, &plan_status_}) {
    for (row& one : *memory) one.key.clear();
  }
  erased_.clear();
}

void undo_log::note(const table_reader& tables, table where, std::string_view key) {
  note_new(where, key);
  std::optional<std::string_view> before;
  if (const auto* const memory = memory_of(where)) {
    for (const row& one : *memory) {
      if (one.key == key) before = one.value;
    }
  }
  if (!before) before = tables.get(where, key);
  if (!before) return;
  changes_.back().was_there = true;
  changes_.back().value_bytes = before->size();
  bytes_ += *before;
}

void undo_log::note_new(table where, std::string_view key) {
  changes_.push_back({where, false, bytes_.size(), key.size(), 0});
  bytes_ += key;
}

void undo_log::note_erased(table where, std::string_view key) {
  note_new(where, key);
  changes_.back().was_there = true;
}

void undo_log::remember(table where, std::string_view key, std::string_view value) {
  auto* const memory = memory_of(where);
  if (memory == nullptr) return;
  auto& [last, before] = *memory;
  if (last.key != key) std::swap(last, before);
  last.key = key;
  last.value = value;
}

std::array<undo_log::row, 2>* undo_log::memory_of(table where) {
  if (where == table::task_status) return &task_status_;
  return where == table::plan_status ? &plan_status_ : nullptr;
}

bool undo_log::is_unchanged(std::size_t mark, const table_reader& tables, table where, std::string_view key) const {
  const std::string_view bytes{bytes_};
  for (const change& one : std::span{changes_}.subspan(mark)) {
    if (one.where != where || bytes.substr(one.begin, one.key_bytes) != key) continue;
    const auto now = tables.get(where, key);
    return one.was_there ? now == bytes.substr(one.begin + one.key_bytes, one.value_bytes) : !now;
  }
  return true;
}

void undo_log::take_back(table_transaction& tables) {
  for (auto one = changes_.rbegin(); one != changes_.rend(); ++one) {
    const std::string_view key = std::string_view{bytes_}.substr(one->begin, one->key_bytes);
    if (one->was_there) {
      tables.put(one->where, key, std::string_view{bytes_}.substr(one->begin + one->key_bytes, one->value_bytes));
    } else {
      tables.erase(one->where, key);
    }
  }
  clear();
}

void undo_log::finish(table_transaction& tables) {
  for (const std::string& one : erased_) tables.erase(static_cast<table>(one.front()), std::string_view{one}.substr(1));
  clear();
}

}  // namespace hive::core
