#pragma once

#include <limits>
#include <optional>
#include <type_traits>
#include <utility>

// Finds conversions that could change a number. The compiler does not warn of those that hive's templates make for a
// program, so each such place asks here. Nothing here is for programs.
namespace hive::detail {

/// Whether an implicit conversion could change a number, also inside a std::optional, pair or tuple.
template <class From, class To>
inline constexpr bool narrows = [] {
  if constexpr (std::is_arithmetic_v<From> && std::is_arithmetic_v<To>) {
    using from = std::numeric_limits<From>;
    using to = std::numeric_limits<To>;
    return from::digits > to::digits || (from::is_signed && !to::is_signed) || (!from::is_integer && to::is_integer);
  } else if constexpr (std::is_arithmetic_v<To>) {
    return std::is_convertible_v<std::add_rvalue_reference_t<From>, To> && !requires(From value) { To{value}; };
  } else {
    return false;
  }
}();
template <class From, class To>
inline constexpr bool narrows<From, std::optional<To>> = narrows<From, To>;
template <template <class...> class Template, class... From, class... To>
requires(sizeof...(From) == sizeof...(To) &&
         sizeof...(To) > 1) inline constexpr bool narrows<Template<From...>, Template<To...>> = (narrows<From, To> ||
                                                                                                 ...);
template <class From, class To>
inline constexpr bool narrows<std::optional<From>, std::optional<To>> = narrows<From, To>;

/// Stands for a From that makes only its narrowing conversions, or only its others.
template <class From, bool Narrows>
struct conversion_probe {
  // Tests references, because From and To may be incomplete types, for which GCC refuses std::is_convertible.
  template <class To>
  requires(narrows<From, To> == Narrows && std::is_convertible_v<From&&, const To&>) operator To() const;
};

/// Examines each argument of a call that follows those in `Before`.
template <class Function, class... Before>
struct call_probe {
  template <class Probe, class... After>
  static constexpr bool takes() {
    if constexpr (std::is_class_v<Function>) {
      // An `auto` parameter refuses braces, so the body of a generic lambda is never compiled for a probe.
      return requires(const Function& call) { call(std::declval<Before>()..., {Probe{}}, std::declval<After>()...); };
    } else {
      return std::is_invocable_v<Function, Before..., Probe, After...>;
    }
  }

  template <class Next, class... After>
  static constexpr bool narrows_any() {
    using from = std::remove_cvref_t<Next>;
    if constexpr (takes<conversion_probe<from, true>, After...>()) {
      if constexpr (!takes<conversion_probe<from, false>, After...>()) return true;
    }
    if constexpr (sizeof...(After) > 0) return call_probe<Function, Before..., Next>::template narrows_any<After...>();
    return false;
  }
};

/// Whether a call would narrow one of its arguments.
template <class Function, class... Arguments>
concept narrowing_call = (sizeof...(Arguments) > 0) && call_probe<Function>::template narrows_any<Arguments...>();

}  // namespace hive::detail
