// Prints what a program can reach in the C# client. The argument is the compiled library.
using System;
using System.Linq;
using System.Reflection;

static class ListCSharp
{
    static void Main(string[] args)
    {
        foreach (Type type in Assembly.LoadFrom(args[0]).GetExportedTypes())
        {
            Console.WriteLine(type);
            if (type.IsEnum)
            {
                foreach (object value in Enum.GetValues(type))
                    Console.WriteLine($"{type}.{value} = {Convert.ToInt64(value)}");
                continue;
            }
            for (Type parent = type.BaseType; parent != null; parent = parent.BaseType)
                Console.WriteLine($"{type} is a {parent}");
            // The interfaces of Exception depend on the runtime.
            foreach (Type implemented in type.GetInterfaces().Except(typeof(Exception).GetInterfaces()))
            {
                if (implemented.IsVisible)
                    Console.WriteLine($"{type} is a {implemented}");
            }
            foreach (MemberInfo member in type.GetMembers().Where(m => m.Module == type.Module))
                PrintMember(type, member);
        }
    }

    // A property is listed by its methods get_NAME and set_NAME.
    static void PrintMember(Type type, MemberInfo member)
    {
        if (member is FieldInfo field)
            Console.WriteLine($"{type}{(field.IsStatic ? "." : "#")}{field.Name} is of type {field.FieldType}");
        if (member is ConstructorInfo constructor)
            PrintCalls($"new {type}", constructor, "");
        if (member is MethodInfo method)
            PrintCalls($"{type}{(method.IsStatic ? "." : "#")}{method.Name}", method, $" returns {method.ReturnType}");
    }

    // Prints each way to call a method, so that a new optional parameter only adds lines.
    static void PrintCalls(string name, MethodBase method, string result)
    {
        ParameterInfo[] parameters = method.GetParameters();
        for (int count = parameters.Count(p => !p.IsOptional); count <= parameters.Length; count++)
        {
            string list = string.Join(", ", parameters.Take(count).Select(p => $"{p.ParameterType} {p.Name}"));
            Console.WriteLine($"{name}({list}){result}");
        }
    }
}
