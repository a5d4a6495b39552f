#pragma once

#include <array>
#include <cstddef>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

// Finds the members of a plain struct and their names, for values.hpp. Aggregate initialization counts them, structured
// bindings reach them, and __PRETTY_FUNCTION__ spells them. Nothing here is for users.
namespace hive::detail {

inline constexpr std::size_t members_max = 32;

/// Initializes one member of any type. It converts to a nested struct as a whole, so no braces are elided. The
/// conversion is const, so that the constructor of a std::optional beats it instead of being ambiguous.
template <std::size_t>
struct any_member {
  template <class Member>
  operator Member() const& {
    __builtin_unreachable();  // It is never called, but clang needs a body for local types.
  }
};

template <class T>
struct any_base {
  template <class Base, class = std::enable_if_t<std::is_base_of_v<Base, T>>>
  operator Base() const&;
};

template <class T, std::size_t... Index>
constexpr bool takes(std::index_sequence<Index...> /*initializers*/) {
  return requires { T{any_member<Index>{}...}; };
}

template <class T, std::size_t... Before, std::size_t... After>
constexpr bool takes_braces(std::index_sequence<Before...> /*before*/, std::index_sequence<After...> /*after*/) {
  return requires { T{any_member<Before>{}..., {}, any_member<After>{}...}; };
}

/// The most initializers that T takes. Too few can fail too, if a member has no default constructor.
template <class T, std::size_t Count = 0>
constexpr std::size_t count_initializers() {
  if constexpr (Count > members_max ||
                (takes<T>(std::make_index_sequence<Count>{}) && !takes<T>(std::make_index_sequence<Count + 1>{}))) {
    return Count;
  } else {
    return count_initializers<T, Count + 1>();
  }
}

template <class T>
inline constexpr std::size_t member_count = count_initializers<T>();

template <class T>
using member_indices = std::make_index_sequence<member_count<T>>;

/// Each element of a C array counts as an initializer, but a pair of braces stands for all of them.
template <class T, std::size_t... Index>
constexpr bool has_c_array(std::index_sequence<Index...> /*all*/) {
  using std::make_index_sequence;
  return ((takes_braces<T>(make_index_sequence<Index>{}, make_index_sequence<0>{}) &&
           !takes_braces<T>(make_index_sequence<Index>{}, make_index_sequence<sizeof...(Index) - Index - 1>{})) ||
          ...);
}

template <class T, std::size_t... Index>
constexpr bool has_base(std::index_sequence<Index...> /*all*/) {
  return ((Index == 0 && requires { T{any_base<T>{}}; }) || ...);
}

template <std::size_t Count>
using count_tag = std::integral_constant<std::size_t, Count>;

template <class... Member>
constexpr std::tuple<const Member*...> addresses(const Member&... members) {
  return {__builtin_addressof(members)...};
}

constexpr std::tuple<> bind_members(const auto& /*value*/, count_tag<0> /*count*/) { return {}; }

#define HIVE_BIND_MEMBERS(count, ...)                                \
  constexpr auto bind_members(const auto& value, count_tag<count>) { \
    const auto& [__VA_ARGS__] = value;                               \
    return addresses(__VA_ARGS__);                                   \
  }
HIVE_BIND_MEMBERS(1, a)
HIVE_BIND_MEMBERS(2, a, b)
HIVE_BIND_MEMBERS(3, a, b, c)
HIVE_BIND_MEMBERS(4, a, b, c, d)
HIVE_BIND_MEMBERS(5, a, b, c, d, e)
HIVE_BIND_MEMBERS(6, a, b, c, d, e, f)
HIVE_BIND_MEMBERS(7, a, b, c, d, e, f, g)
HIVE_BIND_MEMBERS(8, a, b, c, d, e, f, g, h)
HIVE_BIND_MEMBERS(9, a, b, c, d, e, f, g, h, i)
HIVE_BIND_MEMBERS(10, a, b, c, d, e, f, g, h, i, j)
HIVE_BIND_MEMBERS(11, a, b, c, d, e, f, g, h, i, j, k)
HIVE_BIND_MEMBERS(12, a, b, c, d, e, f, g, h, i, j, k, l)
HIVE_BIND_MEMBERS(13, a, b, c, d, e, f, g, h, i, j, k, l, m)
HIVE_BIND_MEMBERS(14, a, b, c, d, e, f, g, h, i, j, k, l, m, n)
HIVE_BIND_MEMBERS(15, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o)
HIVE_BIND_MEMBERS(16, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
HIVE_BIND_MEMBERS(17, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)
HIVE_BIND_MEMBERS(18, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r)
HIVE_BIND_MEMBERS(19, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s)
HIVE_BIND_MEMBERS(20, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t)
HIVE_BIND_MEMBERS(21, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u)
HIVE_BIND_MEMBERS(22, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v)
HIVE_BIND_MEMBERS(23, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w)
HIVE_BIND_MEMBERS(24, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x)
HIVE_BIND_MEMBERS(25, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y)
HIVE_BIND_MEMBERS(26, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z)
HIVE_BIND_MEMBERS(27, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa)
HIVE_BIND_MEMBERS(28, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa, ab)
HIVE_BIND_MEMBERS(29, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa, ab, ac)
HIVE_BIND_MEMBERS(30, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa, ab, ac, ad)
HIVE_BIND_MEMBERS(31, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa, ab, ac, ad, ae)
HIVE_BIND_MEMBERS(32, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa, ab, ac, ad, ae,
                  af)
#undef HIVE_BIND_MEMBERS

/// A tuple with the address of each member.
template <class T>
constexpr auto members_of(const T& value) {
  return bind_members(value, count_tag<member_count<T>>{});
}

template <class T, std::size_t Index>
using member_type = std::remove_cvref_t<decltype(*std::get<Index>(members_of(std::declval<const T&>())))>;

/// Has a T that is never built. Unlike an extern variable, this also works for local types.
template <class T>
union unbuilt {
  constexpr unbuilt() : nothing{} {}
  ~unbuilt() {}  // NOLINT(modernize-use-equals-default): that would delete it
  char nothing;
  T value;
};

template <class T>
inline const unbuilt<T> sample{};

/// clang accepts the address of a member as a template argument only inside a struct.
template <class Member>
struct address {
  const Member* of;
};

/// A text that ends with the template arguments, as the compiler spells them. T keeps equal values of different types
/// apart, which GCC confuses.
template <class T, auto... Values>
constexpr const char* spelled() {
  return __PRETTY_FUNCTION__;
}

constexpr std::string_view last_identifier(std::string_view text) {
  text = text.substr(0, text.find_last_not_of(" )}>]") + 1);
  return text.substr(text.find_last_of(" .:<>){") + 1);
}

template <class T, std::size_t... Index>
constexpr std::array<std::string_view, sizeof...(Index)> name_members(std::index_sequence<Index...> /*all*/) {
  return {
      last_identifier(spelled<T, address<member_type<T, Index>>{std::get<Index>(members_of(sample<T>.value))}>())...};
}

template <class T>
inline constexpr auto member_names = name_members<T>(member_indices<T>{});

template <class>
inline constexpr bool never = false;

/// Whether T is a plain struct. If not, the compiler reports one error, which says why.
template <class T>
constexpr bool check_struct() {
  if constexpr (std::is_pointer_v<T> || std::is_array_v<T>) {
    static_assert(never<T>, "hive cannot store a pointer or a C array: use a value, std::optional or std::array");
  } else if constexpr (!std::is_class_v<T> || !std::is_aggregate_v<T>) {
    static_assert(never<T>,
                  "hive cannot store this type: specialize hive::codec for it, or use a type that values.hpp lists");
  } else if constexpr (!std::is_move_assignable_v<T>) {
    static_assert(never<T>, "hive cannot store a struct with a reference or const member: use plain values");
  } else if constexpr (member_count<T> > members_max) {
    static_assert(never<T>, "hive stores at most 32 members and no C array: use nested structs or std::array");
  } else if constexpr (has_base<T>(member_indices<T>{})) {
    static_assert(never<T>, "hive cannot store a struct with a base class: make the base a member");
  } else if constexpr (has_c_array<T>(member_indices<T>{})) {
    static_assert(never<T>, "hive cannot store a C array: use std::array or std::string");
  } else if constexpr (!requires { typename std::bool_constant<(members_of(sample<T>.value), true)>; }) {
    static_assert(never<T>,
                  "hive cannot store a bit-field or packed member: use a plain one, or specialize hive::codec");
  } else {
    return true;
  }
  return false;
}

struct self_test {
  int first;
  char second_one;
};
static_assert(member_names<self_test>[0] == "first" && member_names<self_test>[1] == "second_one",
              "this compiler does not tell hive the names of members: use GCC 16 or clang 22");

}  // namespace hive::detail
