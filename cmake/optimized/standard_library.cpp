// Optimized copies of the standard templates that the quick build spends most time in. See ../HiveQuickLink.cmake.
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

template class std::basic_string<char>;
template class std::basic_string_view<char>;
template class std::vector<std::string>;
template class std::vector<char>;
template std::string::basic_string(const char*, const std::allocator<char>&);
template bool std::operator==(std::string_view, std::string_view) noexcept;
template std::string std::operator+(std::string&&, const char*);
template std::string std::operator+(std::string&&, const std::string&);
template std::string std::operator+(std::string&&, std::string&&);
template std::string std::operator+(const std::string&, const char*);
template std::string std::operator+(const char*, const std::string&);
// A growing vector copies its old bytes with these. Unoptimized, they stall the network thread on large buffers.
template char* std::uninitialized_copy(std::move_iterator<char*>, std::move_iterator<char*>, char*);
template unsigned char* std::uninitialized_copy(std::move_iterator<unsigned char*>, std::move_iterator<unsigned char*>,
                                                unsigned char*);
