#include "base/result.hpp"

#include <catch2/catch.hpp>
#include <memory>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

namespace {

using hive::errc;
using hive::error;
using hive::result;

static_assert(!std::is_copy_constructible_v<result<std::unique_ptr<int>>>);
static_assert(!std::is_copy_assignable_v<result<std::unique_ptr<int>>>);
static_assert(std::is_nothrow_move_constructible_v<result<std::string>>);
static_assert(std::is_nothrow_move_assignable_v<result<std::string>>);

/// Has no move constructor, and its copy throws when the shared count reaches zero.
struct fragile {
  explicit fragile(std::shared_ptr<int> count) : copies_left(std::move(count)) {}
  fragile(const fragile& other) : copies_left(other.copies_left) {
    if ((*copies_left)-- == 0) throw std::runtime_error("no copy");
  }
  fragile& operator=(const fragile&) = delete;
  ~fragile() = default;

  std::shared_ptr<int> copies_left;
};

}  // namespace

TEST_CASE("a result destroys each copy of its value once, through copies, moves and assignments") {
  const auto shared = std::make_shared<int>(7);
  {
    result<std::shared_ptr<int>> first = shared;
    auto second = first;
    CHECK(shared.use_count() == 3);

    first = error{errc::not_found, "no such task", "task_id"};
    CHECK(shared.use_count() == 2);
    const auto failed = first;
    REQUIRE_FALSE(failed);
    CHECK(failed.failure().message == "no such task");

    first = std::move(second);
    CHECK(shared.use_count() == 2);
    const auto& same = first;
    first = same;
    REQUIRE(first);
    CHECK(*first == shared);
    CHECK(shared.use_count() == 2);
  }
  CHECK(shared.use_count() == 1);
}

TEST_CASE("a result whose assignment throws destroys its old value once") {
  const auto copies_left = std::make_shared<int>(100);
  {
    result<fragile> target = fragile{copies_left};
    const result<fragile> source = fragile{copies_left};
    *copies_left = 1;  // enough for the argument of the assignment
    CHECK_THROWS_AS(target = source, std::runtime_error);
    CHECK_FALSE(target);
  }
  CHECK(copies_left.use_count() == 1);
}

TEST_CASE("the value of a failure throws, with the failure's code and field") {
  const hive::result<std::string> refused = hive::error{errc::invalid_argument, "too long", "spec.type"};
  CHECK_THROWS_WITH(refused.value(), "invalid_argument: too long (field: spec.type)");
  CHECK_THROWS_AS(*refused, hive::call_error);
  CHECK_THROWS_AS(refused->size(), hive::call_error);
}
