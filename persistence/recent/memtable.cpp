#include "persistence/recent/memtable.hpp"

#include <endian.h>

#include <cstring>
#include <new>
#include <utility>

namespace hive::persistence {

namespace {

constexpr std::uint64_t page_bytes = 4096;
/// LMDB keeps a larger row on pages of its own.
constexpr std::uint64_t page_row_bytes_max = 2030;
constexpr std::uint64_t row_head_bytes = 14;   // LMDB's, and the checksum
constexpr std::uint64_t page_head_bytes = 40;  // LMDB's, and the header of a large row

/// Big-endian, from `at` on; zeros behind the end.
std::uint64_t word_of(std::string_view key, std::size_t at) {
  std::uint64_t word = 0;
  if (key.size() >= at + sizeof word) {
    std::memcpy(&word, key.data() + at, sizeof word);
  } else if (key.size() > at) {
    std::memcpy(&word, key.data() + at, key.size() - at);
  }
  return be64toh(word);
}

[[gnu::always_inline]] inline int compare(const recent_key& key, const recent_row& row) {
  if (key.head.first != row.head.first) return key.head.first < row.head.first ? -1 : 1;
  if (key.head.second != row.head.second) return key.head.second < row.head.second ? -1 : 1;
  if (key.text.size() > sizeof(key_head) && row.key_bytes > sizeof(key_head)) return key.text.compare(row.key());
  return static_cast<int>(key.text.size()) - static_cast<int>(row.key_bytes);  // zeros at the end of one of them
}

}  // namespace

/// Pages of a table that are written in no order are two thirds full, and with large rows half.
std::uint64_t file_bytes_of(std::string_view key, std::size_t value_bytes) {
  const std::uint64_t row_bytes = key.size() + value_bytes + row_head_bytes;
  if (row_bytes <= page_row_bytes_max / 4) return row_bytes + row_bytes / 2;
  if (row_bytes <= page_row_bytes_max) return 2 * row_bytes;
  return (value_bytes + page_head_bytes + page_bytes - 1) / page_bytes * page_bytes + key.size() + 2 * row_head_bytes;
}

recent_key::recent_key(std::string_view key) : text(key), head{word_of(key, 0), word_of(key, 8)} {}

const recent_row* find_row(const recent_row* root, const recent_key& key) {
  while (root != nullptr) {
    const int order = compare(key, *root);
    if (order == 0) return root;
    root = order < 0 ? root->left : root->right;
  }
  return nullptr;
}

void memtable::put(recent_rows& rows, core::table where, std::string_view key, std::string_view value, bool is_new) {
  recent_row*& root = enter(rows, where);
  const std::string_view kept = keep(value);
  recent_row& row = insert(root, key);
  if (is_new && !row.is_erased) row.hides_nothing = true;
  row.is_erased = false;
  row.value_begin = kept.data();
  row.value_bytes = static_cast<std::uint32_t>(kept.size());
  ++rows.changes;
  rows.growth_bytes += file_bytes_of(key, value.size());
}

void memtable::mark_erased(recent_rows& rows, core::table where, std::string_view key) {
  recent_row& row = insert(enter(rows, where), key);
  row.is_erased = true;
  row.hides_nothing = false;
  row.value_bytes = 0;
  ++rows.changes;
}

void memtable::remove(recent_rows& rows, core::table where, std::string_view key) {
  recent_row*& root = enter(rows, where);
  root = cut(root, key);
  ++rows.changes;
}

bool memtable::is_mostly_aborted() const {
  constexpr std::uint64_t tolerated_bytes = 8ULL << 20;
  return aborted_bytes_ > tolerated_bytes && aborted_bytes_ > bytes() / 2;
}

recent_rows memtable::copy_rows(recent_rows rows) {
  for (std::size_t i = 0; i < core::table_count; ++i) {
    recent_row*& root = enter(rows, static_cast<core::table>(i));
    root = copy_tree(root);
  }
  return rows;
}

recent_row* memtable::copy_tree(const recent_row* root) {
  if (root == nullptr) return nullptr;
  recent_row* made = copy(*root);
  made->key_begin = keep(root->key()).data();
  made->value_begin = keep(root->value()).data();
  made->left = copy_tree(root->left);
  made->right = copy_tree(root->right);
  return made;
}

recent_row*& memtable::enter(recent_rows& rows, core::table where) {
  auto& memory = memories_[static_cast<std::size_t>(where)];
  if (!memory) memory = std::make_unique<table_memory>();
  memory_ = memory.get();
  return rows.tables[static_cast<std::size_t>(where)];
}

recent_row* memtable::copy(const recent_row& row) {
  auto* made = new (memory_->rows.allocate(sizeof(recent_row), alignof(recent_row))) recent_row(row);
  made->transaction = transaction_;
  tree_bytes_ += sizeof(recent_row);
  return made;
}

/// From the root down, without rotations: a new row takes the place of the first one with a lower priority, whose tree
/// is split into its two children.
recent_row& memtable::insert(recent_row*& root, const recent_key& key) {
  const std::uint32_t priority = next_priority();
  recent_row** place = nullptr;
  recent_row** link = &root;
  while (*link != nullptr) {
    recent_row* row = *link = own(*link);
    const int order = compare(key, *row);
    if (order == 0) return *row;
    if (place == nullptr && row->priority < priority) place = link;
    link = order < 0 ? &row->left : &row->right;
  }
  if (place == nullptr) place = link;
  recent_row* made = copy({});
  made->head = key.head;
  made->key_begin = keep(key.text).data();
  made->key_bytes = static_cast<std::uint16_t>(key.text.size());
  made->priority = priority;
  // All rows on this way are the transaction's own by now.
  recent_row** smaller = &made->left;
  recent_row** larger = &made->right;
  for (recent_row* row = std::exchange(*place, made); row != nullptr;) {
    const bool is_smaller = compare(key, *row) > 0;
    recent_row**& end = is_smaller ? smaller : larger;
    *end = row;
    end = is_smaller ? &row->right : &row->left;
    row = *end;
  }
  *smaller = *larger = nullptr;
  return *made;
}

recent_row* memtable::cut(recent_row* root, const recent_key& key) {
  if (root == nullptr) return nullptr;
  const int order = compare(key, *root);
  if (order == 0) return join(root->left, root->right);
  root = own(root);
  recent_row*& child = order < 0 ? root->left : root->right;
  child = cut(child, key);
  return root;
}

recent_row* memtable::join(recent_row* left, recent_row* right) {
  if (left == nullptr) return right;
  if (right == nullptr) return left;
  if (left->priority > right->priority) {
    left = own(left);
    left->right = join(left->right, right);
    return left;
  }
  right = own(right);
  right->left = join(left, right->left);
  return right;
}

std::string_view memtable::keep(std::string_view text) {
  if (text.empty()) return {};
  auto* bytes = static_cast<char*>(memory_->bytes.allocate(text.size(), 1));
  std::memcpy(bytes, text.data(), text.size());
  text_bytes_ += text.size();
  return {bytes, text.size()};
}

/// Xorshift (Marsaglia 2003): the shape of a tree means nothing.
std::uint32_t memtable::next_priority() {
  random_ ^= random_ << 13;
  random_ ^= random_ >> 17;
  random_ ^= random_ << 5;
  return random_;
}

recent_cursor recent_cursor::from(const recent_row* root, const recent_key& key) {
  recent_cursor cursor{true};
  while (root != nullptr) {
    const bool is_in = compare(key, *root) <= 0;
    if (is_in) cursor.path_.push_back(root);
    root = is_in ? root->left : root->right;
  }
  return cursor;
}

recent_cursor recent_cursor::before(const recent_row* root, const recent_key& key) {
  recent_cursor cursor{false};
  while (root != nullptr) {
    const bool is_in = key.text.empty() || compare(key, *root) > 0;
    if (is_in) cursor.path_.push_back(root);
    root = is_in ? root->right : root->left;
  }
  return cursor;
}

void recent_cursor::next() {
  const recent_row* row = path_.back();
  path_.pop_back();
  for (row = is_ascending_ ? row->right : row->left; row != nullptr; row = is_ascending_ ? row->left : row->right)
    path_.push_back(row);
}

}  // namespace hive::persistence
