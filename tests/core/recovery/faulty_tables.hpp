#pragma once

#include <exception>
#include <functional>
#include <string_view>
#include <utility>

#include "tests/core/machine/forwarding_tables.hpp"

namespace hive::core {

/// Imitates a bug in a rule: throws instead of a write that `is_faulty` selects.
class faulty_tables final : public forwarding_tables {
 public:
  using selector = std::function<bool(table where, std::string_view at)>;

  faulty_tables(table_transaction& inner, selector is_faulty)
      : forwarding_tables(inner), is_faulty_(std::move(is_faulty)) {}

  void put(table where, std::string_view at, std::string_view value) override {
    // The machine writes these three after the rule has returned, and any table while it handles the exception.
    const bool is_by_rule =
        where != table::event && where != table::meta && where != table::counter && !std::current_exception();
    if (is_by_rule && is_faulty_(where, at)) throw broken_invariant{"thrown by the test"};
    forwarding_tables::put(where, at, value);
  }

 private:
  selector is_faulty_;
};

}  // namespace hive::core
