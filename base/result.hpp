#pragma once

#include <cassert>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

#include "base/errc.hpp"

namespace hive {

/// A value or an expected failure. Never both, never neither.
///
/// The storage is a plain union, because std::variant costs the compiler about 60 ms for each T in each source file.
template <class T>
class [[nodiscard]] result {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor)
  result(T value) : value_(std::move(value)), content_(content::value) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  result(error failure) : failure_(std::move(failure)), content_(content::failure) {}
  result(const result& other) requires std::is_copy_constructible_v<T> { construct_from(other); }
  result(result&& other) noexcept(std::is_nothrow_move_constructible_v<T>) { construct_from(std::move(other)); }
  result& operator=(result other) noexcept(std::is_nothrow_move_constructible_v<T>) {
    destroy();
    construct_from(std::move(other));
    return *this;
  }
  ~result() { destroy(); }

  [[nodiscard]] bool has_value() const { return content_ == content::value; }
  explicit operator bool() const { return has_value(); }

  /// Throws call_error if there is no value, and so do `*` and `->`.
  [[nodiscard]] const T& value() const& {
    expect_value();
    return value_;
  }
  [[nodiscard]] T& value() & {
    expect_value();
    return value_;
  }
  [[nodiscard]] T&& value() && {
    expect_value();
    return std::move(value_);
  }
  const T& operator*() const& { return value(); }
  T& operator*() & { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  const T* operator->() const { return &value(); }
  T* operator->() { return &value(); }

  /// Must not be called on a value.
  [[nodiscard]] const error& failure() const {
    assert(!has_value());
    return failure_;
  }

 private:
  /// `nothing` outlasts an assignment only if T's move constructor throws.
  enum class content : std::uint8_t { nothing, value, failure };

  void expect_value() const {
    if (content_ == content::failure) throw_call_error(failure_);
    assert(has_value());
  }

  template <class Result>
  void construct_from(Result&& other) {
    const content held = other.content_;
    if (held == content::value) {
      std::construct_at(std::addressof(value_), std::forward<Result>(other).value_);
    } else if (held == content::failure) {
      std::construct_at(&failure_, std::forward<Result>(other).failure_);
    }
    content_ = held;
  }

  void destroy() {
    const content held = content_;
    content_ = content::nothing;
    if (held == content::value) {
      value_.~T();
    } else if (held == content::failure) {
      failure_.~error();
    }
  }

  union {
    T value_;
    error failure_;
  };
  content content_ = content::nothing;
};

/// Success or an expected failure.
template <>
class [[nodiscard]] result<void> {
 public:
  result() = default;
  result(error failure) : failure_(std::move(failure)), has_value_(false) {}  // NOLINT(google-explicit-constructor)

  [[nodiscard]] bool has_value() const { return has_value_; }
  explicit operator bool() const { return has_value_; }
  [[nodiscard]] const error& failure() const {
    assert(!has_value_);
    return failure_;
  }

 private:
  error failure_;
  bool has_value_ = true;
};

}  // namespace hive
