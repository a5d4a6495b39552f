#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <optional>
#include <string_view>

#include "core/tables/forwarding_reader.hpp"
#include "core/tables/memory_tables.hpp"
#include "persistence/store.hpp"
#include "tests/actors/poison.hpp"

namespace hive::test {

/// A store in memory whose commits can be made to fail. Its transactions know poison.
class memory_store final : public persistence::store {
 public:
  /// The next commits fail with this, as many as said; their changes are gone.
  void fail_commits(error failure, int count) {
    failure_ = std::move(failure);
    failures_left_ = count;
  }
  /// Called with the value of every put; may throw what the store would (core::table_error).
  void on_put(std::function<void(core::table, std::string_view)> hook) { hook_ = std::move(hook); }
  void set_nearly_full(bool is_full) { is_full_ = is_full; }
  /// As its figures say it.
  void set_room(std::uint64_t bytes) { room_bytes_ = bytes; }
  [[nodiscard]] int commits() const { return commits_; }
  /// Called when a copy begins.
  void on_copy(std::function<void()> hook) { copy_hook_ = std::move(hook); }
  void fail_copies(std::optional<error> failure) { copy_failure_ = std::move(failure); }
  [[nodiscard]] long open_copies() const { return copies_.use_count() - 1; }
  [[nodiscard]] const core::memory_tables& tables() const { return tables_; }

  /// Called before each snapshot; may throw.
  void on_read(std::function<void()> hook) { read_hook_ = std::move(hook); }

  std::unique_ptr<persistence::read_snapshot> read() override {
    if (read_hook_) read_hook_();
    return std::make_unique<snapshot>(tables_);
  }
  std::unique_ptr<persistence::write_transaction> write() override { return std::make_unique<transaction>(*this); }
  [[nodiscard]] persistence::storage_figures figures() const override {
    persistence::storage_figures found;
    found.room_bytes = found.limit_bytes = room_bytes_;
    return found;
  }
  [[nodiscard]] std::uint64_t state_bytes() const override {
    std::uint64_t bytes = 0;
    for (std::size_t i = 0; i < core::table_count; ++i) {
      tables_.scan(static_cast<core::table>(i), {}, [&](std::string_view key, std::string_view value) {
        bytes += key.size() + value.size();
        return true;
      });
    }
    return bytes;
  }
  [[nodiscard]] persistence::shortage lacks() const override {
    return is_full_ ? persistence::shortage::map : persistence::shortage::none;
  }
  /// Not a copy that opens: the number of commits that it holds, as text.
  result<std::shared_ptr<persistence::store_copy>> open_copy() override {
    if (copy_hook_) copy_hook_();
    if (copy_failure_) return *copy_failure_;
    return std::shared_ptr<persistence::store_copy>{
        std::make_shared<text_copy>("state of " + std::to_string(commits_) + " commits", copies_)};
  }

 private:
  struct text_copy final : persistence::store_copy {
    text_copy(std::string content, std::shared_ptr<int> count) : text(std::move(content)), counted(std::move(count)) {}
    [[nodiscard]] std::uint64_t bytes() const override { return text.size(); }
    result<std::string> read(std::uint64_t offset, std::size_t size) override { return text.substr(offset, size); }
    result<void> inspect(const std::function<void(const core::table_reader&)>& visit) override {
      visit(core::memory_tables{});
      return {};
    }
    std::string text;
    std::shared_ptr<int> counted;
  };

  struct snapshot final : core::forwarding_reader<snapshot, persistence::read_snapshot> {
    explicit snapshot(const core::memory_tables& tables) : copy(tables) {}
    [[nodiscard]] const core::memory_tables& source() const { return copy; }
    core::memory_tables copy;
  };

  struct transaction final : core::forwarding_reader<transaction, persistence::write_transaction> {
    explicit transaction(memory_store& store) : owner(store), copy(store.tables_) {}
    [[nodiscard]] std::optional<std::string_view> get(core::table where, std::string_view key) const override {
      poisoned.on_get(where, key);
      return copy.get(where, key);
    }
    [[nodiscard]] const core::memory_tables& source() const { return copy; }
    void put(core::table where, std::string_view key, std::string_view value) override {
      if (owner.hook_) owner.hook_(where, value);
      copy.put(where, key, value);
    }
    bool erase(core::table where, std::string_view key) override { return copy.erase(where, key); }
    result<void> commit() override {
      if (owner.failures_left_ > 0) {
        --owner.failures_left_;
        return owner.failure_;
      }
      owner.tables_ = copy;
      ++owner.commits_;
      return {};
    }
    memory_store& owner;
    mutable poison poisoned;
    core::memory_tables copy;
  };

  core::memory_tables tables_;
  error failure_;
  std::optional<error> copy_failure_;
  std::function<void(core::table, std::string_view)> hook_;
  std::function<void()> copy_hook_;
  std::function<void()> read_hook_;
  int failures_left_ = 0;
  int commits_ = 0;
  std::shared_ptr<int> copies_ = std::make_shared<int>();  // each open copy shares it
  bool is_full_ = false;
  std::uint64_t room_bytes_ = 1ULL << 30;
};

}  // namespace hive::test
