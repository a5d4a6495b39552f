#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "tests/core/machine/forwarding_tables.hpp"

namespace hive::core {

/// Imitates a bug in a rule: throws instead of the first write that `is_faulty` selects. Make one for each command.
class faulty_tables final : public forwarding_tables {
 public:
  using selector = std::function<bool(table where, std::string_view at)>;

  faulty_tables(table_transaction& inner, selector is_faulty)
      : forwarding_tables(inner), is_faulty_(std::move(is_faulty)) {}

  void put(table where, std::string_view at, std::string_view value) override {
    // The machine writes these three after the rule has returned.
    const bool is_by_rule = where != table::event && where != table::meta && where != table::counter;
    if (is_by_rule && !has_thrown_ && is_faulty_(where, at)) {
      has_thrown_ = true;
      throw broken_invariant{"thrown by the test"};
    }
    forwarding_tables::put(where, at, value);
  }

 private:
  selector is_faulty_;
  bool has_thrown_ = false;
};

}  // namespace hive::core
