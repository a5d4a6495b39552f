#include "core/tables/noted_transaction.hpp"

#include "core/tables/worded_rows.hpp"

namespace hive::core {
namespace {

/// In a digest, beside the number of the table.
constexpr std::uint64_t erased_mark = 128;

}  // namespace

std::optional<std::string_view> noted_transaction::get(table where, std::string_view key) const {
  if (awaits_erasure(where, key)) return std::nullopt;
  const auto value = inner_.get(where, key);
  if (value) changes_.remember(where, key, *value);
  if (!value && where == table::idempotency) free_key_.emplace().bytes(key);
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
  if (is_plain_index(where) || (where == table::idempotency && free_key_ && free_key_->view() == key))
    return insert(where, key, value);
  if (awaits_erasure(where, key)) return replace(where, key, value);
  if (is_put_once(where)) {
    changes_.note_new(where, key);
  } else {
    changes_.note(inner_, where, key);
  }
  digest_put(where, key, value);
  inner_.put(where, key, value);
}

void noted_transaction::insert(table where, std::string_view key, std::string_view value) {
  if (awaits_erasure(where, key)) return replace(where, key, value);
  changes_.note_new(where, key);
  digest_put(where, key, value);
  inner_.insert(where, key, value);
}

void noted_transaction::append(table where, std::string_view key, std::string_view value) {
  if (awaits_erasure(where, key)) return replace(where, key, value);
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

std::optional<std::size_t> noted_transaction::value_bytes(table where, std::string_view key) const {
  return awaits_erasure(where, key) ? std::nullopt : inner_.value_bytes(where, key);
}

bool noted_transaction::erase(table where, std::string_view key) {
  bool was_there = false;
  if (is_bulky(where)) {
    was_there = value_bytes(where, key).has_value();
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
  if (where == table::idempotency) free_key_.reset();
  changes_.count_row();
  // Releases may word a message differently, so neither the budget nor the digest includes the wording.
  std::string unworded;
  if (may_have_wording(where, value)) value = unworded = without_wording(where, value);
  changes_.count_bytes(key.size() + value.size());
  if (digest_ == nullptr) return;
  digest_->add(static_cast<std::uint64_t>(where));
  digest_->add(key);
  digest_->add(row_hash_of(value));
}

void noted_transaction::digest_erase(table where, std::string_view key) {
  changes_.count_row();
  if (digest_ == nullptr) return;
  digest_->add(static_cast<std::uint64_t>(where) + erased_mark);
  digest_->add(key);
}

}  // namespace hive::core
