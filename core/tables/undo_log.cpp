#include "core/tables/undo_log.hpp"

#include <utility>

#include "core/tables/worded_rows.hpp"

namespace hive::core {
namespace {

/// In a digest, beside the number of the table.
constexpr std::uint64_t erased_mark = 128;

}  // namespace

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

// ---- the transaction

std::optional<std::string_view> noted_transaction::get(table where, std::string_view key) const {
  if (is_bulky(where) && changes_.is_erased(where, key)) return std::nullopt;
  const auto value = inner_.get(where, key);
  if (value) changes_.remember(where, key, *value);
  return value;
}

void noted_transaction::scan(table where, std::string_view from, const scan_visitor& visit) const {
  if (!is_bulky(where)) return inner_.scan(where, from, visit);
  inner_.scan(where, from, [&](std::string_view key, std::string_view value) {
    return changes_.is_erased(where, key) || visit(key, value);
  });
}

void noted_transaction::scan_back(table where, std::string_view before, const scan_visitor& visit) const {
  if (!is_bulky(where)) return inner_.scan_back(where, before, visit);
  inner_.scan_back(where, before, [&](std::string_view key, std::string_view value) {
    return changes_.is_erased(where, key) || visit(key, value);
  });
}

void noted_transaction::put(table where, std::string_view key, std::string_view value) {
  if (is_put_once(where)) {
    changes_.note_new(where, key);
  } else {
    changes_.note(inner_, where, key);
  }
  if (is_bulky(where)) changes_.keep(where, key);
  digest_put(where, key, value);
  inner_.put(where, key, value);
}

void noted_transaction::insert(table where, std::string_view key, std::string_view value) {
  changes_.note_new(where, key);
  if (is_bulky(where)) changes_.keep(where, key);
  digest_put(where, key, value);
  inner_.insert(where, key, value);
}

void noted_transaction::append(table where, std::string_view key, std::string_view value) {
  changes_.note_new(where, key);
  digest_put(where, key, value);
  inner_.append(where, key, value);
}

void noted_transaction::replace(table where, std::string_view key, std::string_view value) {
  changes_.note(inner_, where, key);
  if (is_bulky(where)) changes_.keep(where, key);
  digest_put(where, key, value);
  inner_.replace(where, key, value);
}

bool noted_transaction::erase(table where, std::string_view key) {
  bool was_there = false;
  if (is_bulky(where)) {
    was_there = get(where, key).has_value();
    if (was_there) changes_.erase_later(where, key);
  } else if (!is_plain_index(where)) {
    changes_.note(inner_, where, key);
    was_there = inner_.erase(where, key);
  } else {
    was_there = inner_.erase(where, key);
    if (was_there) changes_.note_erased(where, key);
  }
  if (was_there) digest_erase(where, key);
  return was_there;
}

void noted_transaction::digest_put(table where, std::string_view key, std::string_view value) {
  changes_.count_row();
  if (digest_ == nullptr) return;
  digest_->add(static_cast<std::uint64_t>(where));
  digest_->add(key);
  const bool is_worded = skips_wording_ && may_have_wording(where, value);
  digest_->add(is_worded ? row_hash_of(without_wording(where, value)) : row_hash_of(value));
}

void noted_transaction::digest_erase(table where, std::string_view key) {
  changes_.count_row();
  if (digest_ == nullptr) return;
  digest_->add(static_cast<std::uint64_t>(where) + erased_mark);
  digest_->add(key);
}

}  // namespace hive::core
